package torture

import "testing"

func TestAlarmsOfEarlierProcessesAreFound(t *testing.T) {
	const start = "level=INFO msg=\"replica starts\"\n"
	for _, alarm := range []string{"", `msg="outcomes contradict the log" shard=0`, "level=ERROR cause=bad_copy", `{"cause":"bad_copy"}`} {
		if got := alarmLine.FindString(start + alarm + "\n" + start); got != alarm {
			t.Errorf("found %q, want %q", got, alarm)
		}
	}
}
