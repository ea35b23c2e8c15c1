package admin

import (
	"reflect"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/anodekv/anode/internal/wire"
)

// field is a field of a status that is a metric. See the package's documentation.
type field struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	index []int
	// value is that of the metric's own label, if it has one and the field is no map.
	value []string
}

// fieldsOf returns the metrics among the fields of a struct, and of the structs in it. All have the
// given labels.
func fieldsOf(of reflect.Type, labels ...string) []field {
	type tagged struct {
		reflect.StructField
		name, label string
		value       []string
	}
	var found []tagged
	help := map[string]string{} // by metric
	var walk func(reflect.Type, []int)
	walk = func(t reflect.Type, index []int) {
		for i := range t.NumField() {
			f := t.Field(i)
			f.Index = append(index[:len(index):len(index)], i)
			name, rest, _ := strings.Cut(f.Tag.Get("metric"), ",")
			switch {
			case name != "":
				label, value, constant := strings.Cut(rest, "=")
				one := tagged{StructField: f, name: name, label: f.Tag.Get("label")}
				if constant {
					one.label, one.value = label, []string{value}
				}
				if text := f.Tag.Get("help"); text != "" {
					help[name] = text
				}
				found = append(found, one)
			case f.Type.Kind() == reflect.Struct && f.Tag.Get("json") != "-":
				walk(f.Type, f.Index)
			}
		}
	}
	walk(of, nil)
	var out []field
	for _, f := range found {
		one := field{kind: prometheus.GaugeValue, index: f.Index, value: f.value}
		if strings.HasSuffix(f.name, "_total") {
			one.kind = prometheus.CounterValue
		}
		all := labels[:len(labels):len(labels)]
		if f.label != "" {
			all = append(all, f.label)
		}
		one.desc = describe(f.name, help[f.name], all...)
		out = append(out, one)
	}
	return out
}

// collect sends the metrics of a struct.
func collect(out chan<- prometheus.Metric, fields []field, from any, labels ...string) {
	v := reflect.ValueOf(from)
	for i := range fields {
		f := &fields[i]
		labels := append(labels[:len(labels):len(labels)], f.value...)
		switch x := v.FieldByIndex(f.index); x.Kind() {
		case reflect.Map:
			for reason, n := range x.Interface().(map[string]uint64) {
				out <- prometheus.MustNewConstMetric(f.desc, f.kind, float64(n), append(labels[:len(labels):len(labels)], reason)...)
			}
		default:
			out <- prometheus.MustNewConstMetric(f.desc, f.kind, number(x), labels...)
		}
	}
}

// number converts a field. Of a list it is the length, of a duration the seconds, and of a time the
// seconds since the Unix epoch.
func number(x reflect.Value) float64 {
	switch {
	case x.Type() == reflect.TypeFor[time.Time]():
		if t := x.Interface().(time.Time); !t.IsZero() {
			return float64(t.UnixMilli()) / 1000
		}
		return 0
	case x.Type() == reflect.TypeFor[wire.Duration]():
		return seconds(wire.Duration(x.Int()))
	case x.Kind() == reflect.Slice:
		return float64(x.Len())
	case x.Kind() == reflect.Bool:
		return truth(x.Bool())
	case x.CanFloat():
		return x.Float()
	case x.CanInt():
		return float64(x.Int())
	default:
		return float64(x.Uint())
	}
}

func truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func describe(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc("anode_"+name, help, labels, nil)
}
