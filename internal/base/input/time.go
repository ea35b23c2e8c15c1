package input

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// The parts of a time. Each is taken out of the text in turn.
var (
	weekdayPart = regexp.MustCompile(`^(?i:(mon|tue|wed|thu|fri|sat|sun)[a-z]*),? `)
	compactTime = regexp.MustCompile(`^(\d{4})(\d\d)(\d\d)[Tt](\d\d)(\d\d)(\d\d)`)
	clockPart   = regexp.MustCompile(`(?:^|[ Tt_])(\d\d?:\d\d(?::\d\d(?:[.,]\d+)?)?)(?: ?((?i:[ap]m))\b)?`)
	yearPart    = regexp.MustCompile(`(?:^| )(\d{4})$`)
	offsetZone  = regexp.MustCompile(`^([-+])([01]\d|2[0-3])(?::?([0-5]\d))?(?: \(?(?:[A-Za-z]+|[-+]\d+)\)?)?$`)
	unixTime    = regexp.MustCompile(`^(@?)(\d{9,}|0)(?:[.,](\d{1,9}))?$`)
	yearLast    = regexp.MustCompile(`^\d\d?[-./]\d\d?[-./]\d{2,4}\b`)

	dateLayouts = []string{"2006-1-2", "2006/1/2", "Jan 2 2006", "2 Jan 2006", "January 2 2006", "2 January 2006"}

	errTime      = errors.New(`write a time such as 2026-12-17T20:17:49Z or, in the time zone of this machine, "2026-12-17 20:17:49"`)
	errTimeRange = errors.New("the time must be between 1970 and 2262")
)

// Time reads a point in time as RFC 3339, date(1), journalctl, PostgreSQL and Go write it, or as
// @SECONDS since 1970. A time without a zone is in local.
func Time(text string, local *time.Location) (time.Time, error) {
	text = strings.Join(strings.Fields(Word(text)), " ")
	read := calendarTime
	switch {
	case text == "":
		return time.Time{}, fmt.Errorf("it is empty: %w", errTime)
	case yearLast.MatchString(text):
		return time.Time{}, fmt.Errorf("the order of day and month differs between countries: %w", errTime)
	case unixTime.MatchString(text):
		read = secondsSince1970
	}
	t, err := read(text, local)
	if err == nil && (!t.After(time.Unix(0, 0)) || t.Year() >= 2262) { // nanoseconds have 63 bits
		return time.Time{}, errTimeRange
	}
	return t, err
}

func secondsSince1970(text string, _ *time.Location) (time.Time, error) {
	part := unixTime.FindStringSubmatch(text)
	if part[1] == "" || len(part[2]) > 10 {
		return time.Time{}, errors.New("for a Unix time write @ and seconds, not milliseconds, such as @1798314127 or @1798314127.25")
	}
	seconds, _ := strconv.ParseInt(part[2], 10, 64) // both are a few digits
	nanoseconds, _ := strconv.ParseInt((part[3] + "000000000")[:9], 10, 64)
	return time.Unix(seconds, nanoseconds), nil
}

func calendarTime(text string, local *time.Location) (time.Time, error) {
	weekday := ""
	if part := weekdayPart.FindStringSubmatch(text); part != nil {
		weekday, text = part[1], text[len(part[0]):]
	}
	text = compactTime.ReplaceAllString(text, "$1-$2-$3 $4:$5:$6")
	clock := clockPart.FindStringSubmatch(text)
	if clock == nil {
		if _, err := wallClock(text, "00:00", ""); err == nil {
			return time.Time{}, fmt.Errorf("a day has many times: add one, as in \"%s 23:59:59\"", text)
		}
		return time.Time{}, errTime
	}
	date, zone, _ := strings.Cut(text, clock[0])
	if year := yearPart.FindStringSubmatch(zone); year != nil { // date(1) prints it last
		date, zone = date+" "+year[1], strings.TrimSuffix(zone, year[0])
	}
	wall, err := wallClock(date, clock[1], clock[2])
	if err != nil {
		return wall, err
	}
	if weekday != "" && !strings.EqualFold(weekday, wall.Format("Mon")) {
		return time.Time{}, fmt.Errorf("%s is a %s", wall.Format(time.DateOnly), wall.Weekday())
	}
	return inZone(wall, strings.TrimSpace(zone), local)
}

// wallClock returns a date and a time of day as if they were in UTC. half is AM, PM or empty.
func wallClock(date, clock, half string) (time.Time, error) {
	layout := " 15:04"
	if half != "" {
		layout = " 3:04"
	}
	if strings.Count(clock, ":") == 2 {
		layout += ":05"
	}
	if half != "" {
		layout += "PM"
	}
	for _, dateLayout := range dateLayouts {
		t, err := time.Parse(dateLayout+layout, strings.ReplaceAll(date, ",", "")+" "+clock+strings.ToUpper(half))
		if bad := new(time.ParseError); err == nil {
			return t, nil
		} else if errors.As(err, &bad) && strings.HasSuffix(bad.Message, "out of range") {
			return t, errors.New(strings.TrimPrefix(bad.Message, ": "))
		}
	}
	return time.Time{}, errTime
}

// inZone returns the time at which the clocks of a zone show wall.
func inZone(wall time.Time, zone string, local *time.Location) (time.Time, error) {
	if part := offsetZone.FindStringSubmatch(zone); part != nil {
		offset, err := time.ParseDuration(part[1] + part[2] + "h0" + part[3] + "m")
		return wall.Add(-offset), err
	}
	switch strings.ToUpper(zone) {
	case "Z", "UTC", "GMT":
		return wall, nil
	}
	if strings.Contains(zone, "/") && !strings.Contains(zone, "GMT") { // Etc/GMT+1 is west of it
		named, err := time.LoadLocation(zone)
		if err != nil {
			return time.Time{}, fmt.Errorf("the time zone %s is not known here: write an offset, such as +01:00", zone)
		}
		local, zone = named, ""
	}
	// Where the offset of a zone changes, its clocks show some times twice and others never.
	var found []time.Time
	for _, near := range []time.Time{wall.Add(-day), wall.Add(day)} {
		_, offset := near.In(local).Zone()
		t := wall.Add(-time.Duration(offset) * time.Second).In(local)
		name, actual := t.Zone()
		if actual == offset && (zone == "" || strings.EqualFold(zone, name)) && (found == nil || !found[0].Equal(t)) {
			found = append(found, t)
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return time.Time{}, fmt.Errorf("the clocks were set back, and showed this time twice: write %s or %s",
			found[0].Format(time.RFC3339Nano), found[1].Format(time.RFC3339Nano))
	case zone != "":
		return time.Time{}, fmt.Errorf("%q is not the time zone of this machine at that time, and can mean several: write UTC or an offset, such as +01:00", zone)
	}
	return time.Time{}, errors.New("the clocks were set forward, and never showed this time: add UTC or an offset, such as +01:00")
}
