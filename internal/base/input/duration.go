package input

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

const day = 24 * time.Hour

// durationUnits are the units of durations. Months and years have the length 0: theirs varies.
var durationUnits = byName(map[string]time.Duration{
	"ns nsec nanosecond nanoseconds":                time.Nanosecond,
	"us µs μs usec microsecond microseconds":        time.Microsecond,
	"ms msec msecs millis millisecond milliseconds": time.Millisecond,
	"s sec secs second seconds":                     time.Second,
	"m min mins minute minutes":                     time.Minute,
	"h hr hrs hour hours":                           time.Hour,
	"d day days":                                    day,
	"w wk wks week weeks":                           7 * day,
	"mo mon month months y yr yrs year years":       0,
})

// byName returns units by each of their names, which spaces separate.
func byName[T any](units map[string]T) map[string]T {
	all := map[string]T{}
	for names, unit := range units {
		for name := range strings.FieldsSeq(names) {
			all[name] = unit
		}
	}
	return all
}

var (
	durationPart = regexp.MustCompile(`^(` + decimal + `)[\s\pZ]*(\pL*)[\s\pZ]*`)
	isoDuration  = regexp.MustCompile(`^P((?:[\d.]+[YMWD])*)(?:T((?:[\d.]+[HMS])+))?$`)

	errDuration = errors.New("write a number and a unit, such as 150ms, 30s, 5m, 12h or 7d")
)

// Duration reads a duration such as 150ms, 1d12h, "5 minutes" or PT30S. A day has 24 hours. Only 0
// needs no unit.
func Duration(text string) (time.Duration, error) {
	rest, negative := strings.CutPrefix(Word(text), "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	if iso := isoDuration.FindStringSubmatch(strings.ToUpper(rest)); iso != nil {
		rest = strings.ReplaceAll(iso[1], "M", "mo") + strings.ToLower(iso[2])
	}
	if n, err := Number(rest); err == nil && n.Sign() == 0 {
		return 0, nil
	} else if errors.Is(err, errComma) {
		return 0, err
	}
	sum := new(big.Int)
	for first := true; first || rest != ""; first = false {
		part := durationPart.FindStringSubmatch(rest)
		if part == nil {
			return 0, errDuration
		}
		n, err := Number(part[1])
		if err != nil {
			return 0, err
		}
		unit, err := durationUnit(part[2])
		if err != nil {
			return 0, err
		}
		sum.Add(sum, times(n, int64(unit)))
		// An M after hours is minutes.
		if rest = rest[len(part[0]):]; unit == time.Hour {
			rest = strings.ToLower(rest)
		}
	}
	if negative {
		sum.Neg(sum)
	}
	if !sum.IsInt64() {
		return 0, errors.New("a duration can have at most 292 years")
	}
	return time.Duration(sum.Int64()), nil
}

func durationUnit(name string) (time.Duration, error) {
	switch unit, known := durationUnits[strings.ToLower(name)]; {
	case name == "":
		return 0, errDuration
	case name == "M":
		return 0, errors.New("the unit M can be minutes or months: write m for minutes, or days such as 30d")
	case !known:
		return 0, fmt.Errorf("unknown unit %q: %w", name, errDuration)
	case unit == 0:
		return 0, errors.New("months and years differ in length: write days, such as 30d or 365d")
	default:
		return unit, nil
	}
}
