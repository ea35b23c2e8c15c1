package input

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// sizeUnits are the units of sizes. Those of one letter mean the same as in Docker and systemd.
var sizeUnits = byName(map[string]int64{
	"b byte bytes": 1,
	"k ki kib":     1 << 10, "kb": 1e3,
	"m mi mib": 1 << 20, "mb": 1e6,
	"g gi gib": 1 << 30, "gb": 1e9,
	"t ti tib": 1 << 40, "tb": 1e12,
})

var (
	sizeWithUnit = regexp.MustCompile(`^\+?(` + decimal + `)[\s\pZ]*(\pL+)$`)

	errSize = errors.New("write a number and a unit, such as 500MB or 2GiB; the units are B, kB, MB, GB and TB, and KiB, MiB, GiB and TiB")
)

// Size reads a number of bytes, such as 4096, 500MB, 2Gi or "1.5 G". The case of the unit does not
// matter.
func Size(text string) (int64, error) {
	number, unit := Word(text), int64(1)
	if part := sizeWithUnit.FindStringSubmatch(number); part != nil && !numberInBase.MatchString(number) {
		if number, unit = part[1], sizeUnits[strings.ToLower(part[2])]; unit == 0 {
			return 0, fmt.Errorf("unknown unit %q: %w", part[2], errSize)
		}
	}
	n, err := Number(number)
	switch {
	case errors.Is(err, errNumber), err == nil && (n.Sign() < 0 || unit == 1 && !n.IsInt()):
		return 0, errSize
	case err != nil:
		return 0, err
	case unit == 1:
		return Int(number)
	case !times(n, unit).IsInt64():
		return 0, errRange
	}
	return times(n, unit).Int64(), nil
}
