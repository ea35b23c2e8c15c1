package paxos

import (
	"fmt"
	"reflect"
)

// Replicas form a group only with equal sources, and change only to a better one. So of any two
// unequal sources exactly one must be better, whichever fields a Source has.
func orderSources() string {
	fields := reflect.TypeFor[Source]().NumField()
	all := make([]Source, 1<<fields)
	for i := range all {
		for n := range fields {
			if f := reflect.ValueOf(&all[i]).Elem().Field(n); f.Kind() == reflect.Bool {
				f.SetBool(i>>n&1 == 1)
			} else {
				f.SetUint(uint64(i >> n & 1))
			}
		}
	}
	for i, a := range all {
		for _, b := range all[:i] {
			if a.better(&b) == b.better(&a) {
				return fmt.Sprintf("%+v and %+v have no order", a, b)
			}
		}
	}
	return ""
}
