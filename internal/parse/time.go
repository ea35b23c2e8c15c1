package parse

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"
)

var (
	// timeLayouts have a space in place of the T of RFC 3339.
	timeLayouts = []string{
		"2006-01-02 15:04:05Z07:00", "2006-01-02 15:04Z07:00", // RFC 3339
		"2006-01-02 15:04:05Z07", "2006-01-02 15:04:05Z0700", "2006-01-02 15:04:05 Z0700", // PostgreSQL, git
		"2006-01-02 15:04:05 MST", "2006-01-02 15:04 MST", "Mon 2006-01-02 15:04:05 MST", // journalctl
		time.UnixDate, "Mon Jan _2 15:04:05 -0700 2006", "Mon Jan _2 03:04:05 PM MST 2006", // date
	}
	localLayouts = []string{time.DateTime, "2006-01-02 15:04"}

	beforeClock = regexp.MustCompile(`^(\d{4}-\d\d-\d\d)T`)
	unixTime    = regexp.MustCompile(`^@\d{9,10}(\.\d+)?$`)

	errTime = errors.New(`write a time such as 2026-12-17T20:17:49Z, @1798314127 or, in the time zone of this machine, "2026-12-17 20:17:49"`)
)

// Time reads a point in time as RFC 3339, date(1), journalctl and PostgreSQL write it, or as
// @SECONDS since 1970. A time without a zone is in local.
func Time(text string, local *time.Location) (time.Time, error) {
	t, err := parseTime(beforeClock.ReplaceAllString(strings.ToUpper(Word(text)), "$1 "), local)
	if err == nil && (!t.After(time.Unix(0, 0)) || t.Year() >= 2262) { // nanoseconds have 63 bits
		return time.Time{}, errors.New("the time must be between 1970 and 2262")
	}
	return t, err
}

func parseTime(text string, local *time.Location) (time.Time, error) {
	if unixTime.MatchString(text) {
		since, err := Duration(text[1:] + "s")
		if err != nil {
			return time.Time{}, errTime
		}
		return time.Unix(0, 0).Add(since), nil
	}
	for _, layout := range timeLayouts {
		t, err := time.ParseInLocation(layout, text, local)
		if err != nil {
			continue
		}
		// The library takes an abbreviation that it does not know for UTC.
		if name, _ := t.Zone(); name != "" && t.Location() != local && t.Location() != time.UTC {
			return time.Time{}, fmt.Errorf("%s is not the time zone of this machine, and can mean several: %w", name, errTime)
		}
		return t, nil
	}
	for _, layout := range localLayouts {
		wall, err := time.Parse(layout, text)
		if err == nil {
			return inZone(wall, local)
		}
	}
	return time.Time{}, errTime
}

// inZone returns the time at which the clocks of a zone show wall. Where the offset changes, they
// show some times twice and others never, and the library would guess.
func inZone(wall time.Time, zone *time.Location) (time.Time, error) {
	var found []time.Time
	for _, near := range []time.Time{wall.AddDate(0, 0, -1), wall.AddDate(0, 0, 1)} {
		_, offset := near.In(zone).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(zone)
		if _, actual := t.Zone(); actual == offset {
			found = append(found, t)
		}
	}
	switch {
	case len(found) == 0:
		return time.Time{}, errors.New("the clocks were set forward, and never showed this time: add an offset, such as +01:00")
	case !found[0].Equal(found[len(found)-1]):
		return time.Time{}, fmt.Errorf("the clocks were set back, and showed this time twice: write %s or %s",
			found[0].Format(time.RFC3339Nano), found[1].Format(time.RFC3339Nano))
	}
	return found[0], nil
}
