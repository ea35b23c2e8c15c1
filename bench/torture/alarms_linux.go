package torture

import (
	"errors"
	"fmt"
	"os"
	"regexp"
)

// alarmLine matches what nodes log about events that no fault may cause. Their counters end with
// the process, so a kill would hide them.
var alarmLine = regexp.MustCompile(`(?m)^.*(contradict the log|cause"?[=:]"?bad_copy).*$`)

// loggedAlarm returns the first alarm that a process of some node has logged, or nil.
func (r *run) loggedAlarm() error {
	for i := range r.lab.Nodes() {
		log, err := os.ReadFile(r.lab.LogFile(i))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a spare host may have none
			return err
		}
		if line := alarmLine.Find(log); line != nil {
			return fmt.Errorf("%s has logged an alarm: %s", nameOf(i), line)
		}
	}
	return nil
}
