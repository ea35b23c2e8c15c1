package parse

import (
	"cmp"
	"errors"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/xhit/go-str2duration/v2"
)

var (
	errRange    = errors.New("the number is too large")
	errDuration = errors.New("write a number and a unit, such as 150ms, 30s, 5m, 1.5h, 7d or 2w")
	errSize     = errors.New("write a number and a unit, such as 500MB or 2GiB; the units are B, kB, MB, GB and TB, and KiB, MiB, GiB and TiB")
)

// Int reads a whole decimal number. 010 is ten.
func Int(text string) (int64, error) {
	n, err := strconv.ParseInt(Word(text), 10, 64)
	return n, explain(err, "write a whole number in decimal digits, such as 1000")
}

// Uint is [Int] for a number that is not negative.
func Uint(text string) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(Word(text), "+"), 10, 64)
	return n, explain(err, "write a whole number that is not negative, in decimal digits, such as 1000")
}

// explain replaces an error of package strconv.
func explain(err error, advice string) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, strconv.ErrRange):
		return errRange
	}
	return errors.New(advice)
}

// Duration reads a duration as Go writes it, or with days and weeks: 150ms, 1.5h, 1d12h. A day has
// 24 hours. Only 0 needs no unit.
func Duration(text string) (time.Duration, error) {
	d, err := str2duration.ParseDuration(Word(text))
	if err != nil {
		return 0, errDuration
	}
	return d, nil
}

// sizeUnits are the units of sizes. Those of one letter mean the same as in Docker and systemd, and
// the others are those of SI and IEC. The libraries have only one of these two rules.
var sizeUnits = map[string]int64{
	"b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40,
	"ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30, "ti": 1 << 40,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40,
}

var sizeForm = regexp.MustCompile(`^(\d{1,30}(?:\.\d{1,30})?) *([a-z]*)$`)

// Size reads a number of bytes, such as 4096, 500MB, 2Gi or "1.5 G". The case of the unit does not
// matter.
func Size(text string) (int64, error) {
	part := sizeForm.FindStringSubmatch(strings.ToLower(Word(text)))
	if part == nil {
		return 0, errSize
	}
	number, unit := part[1], sizeUnits[cmp.Or(part[2], "b")]
	if unit == 0 || unit == 1 && strings.Contains(number, ".") { // 1.000 can be a thousand
		return 0, errSize
	}
	n, _ := new(big.Rat).SetString(number) // it has the form of one
	n.Mul(n, big.NewRat(unit, 1))
	bytes := new(big.Int).Quo(n.Num(), n.Denom())
	if !bytes.IsInt64() {
		return 0, errRange
	}
	return bytes.Int64(), nil
}
