package fastpath

import "fmt"

func windowsAdmitPairs() string {
	old := Window{Written: 10, Clock: 20, From: 3, To: 5}
	quiet, fresh := Window{Written: 1, Clock: 2, From: 1}, Window{Written: 15, Clock: 30, From: 9}
	var timeless Window
	timeless.From, timeless.To = 4, 6
	timeless.SetTimestamps(0, 0)
	for name, c := range map[string]struct {
		before, next Window
		want         bool
	}{
		"a first answer":                      {Window{}, timeless.Unconfirmed(), true},
		"a common timestamp":                  {old, fresh, true},
		"a later write":                       {old, Window{Written: 21, Clock: 30, From: 6, To: 6}, false},
		"a later write that was known":        {old, Window{Written: 21, Clock: 30, From: 5}, true},
		"the same, without a confirmation":    {old.Unconfirmed(), Window{Written: 21, Clock: 30, From: 5}, false},
		"a quiet shard, or a deposed leader":  {old, quiet, false},
		"a quiet shard that is confirmed":     {old, Window{Written: 1, Clock: 2, From: 1, To: 3}, true},
		"two shards of one read":              {Window{}, quiet.And(fresh), false},
		"no timestamps":                       {old, timeless, true},
		"neither timestamps nor confirmation": {old, timeless.Unconfirmed(), false},
		"after a validation":                  {old.Validated(Window{Written: 40, Clock: 40, From: 9, To: 9}), Window{Written: 50, Clock: 50, From: 9}, true},
		"after a read of the past":            {At(20), Window{Written: 1, Clock: 2, From: 1, To: 99}, false},
	} {
		if c.before.Admits(c.next) != c.want {
			return fmt.Sprintf("%s: want %v", name, c.want)
		}
	}
	return ""
}

func clocksBoundOps() string {
	var h Heard
	h.Add(10, 1)
	h.Add(20, 2)
	h.AddClock(15, 150) // an answer that was overtaken
	_, early := h.Since(9)
	_, late := h.Since(11)
	if early != 150 || late != 0 {
		return fmt.Sprintf("the clocks are %d and %d", early, late)
	}
	return ""
}
