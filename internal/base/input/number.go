package input

import (
	"errors"
	"math/big"
	"regexp"
	"strings"
)

// decimal matches a number without a sign, such as 10, 1_000, 1.5 or 1e3.
const decimal = `(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)(?:[eE][-+]?\d{1,3})?`

// maxNumber limits the length of a number, and so the time that it takes to read it.
const maxNumber = 200

var (
	decimalNumber = regexp.MustCompile(`^[-+]?` + decimal + `$`)
	numberInBase  = regexp.MustCompile(`^[-+]?0[xXoObB][0-9a-fA-F_]+$`)
	thousands     = regexp.MustCompile(`^[-+]?[1-9]\d{0,2}\.000$`)
	commaInNumber = regexp.MustCompile(`\d,\d`)

	errComma = errors.New("a comma can separate thousands or decimals: write 1500 or 1.5")
	errWhole = errors.New("write a whole number")
	errRange = errors.New("the number is too large")
)

// Number reads a number exactly. Leading zeros do not make it octal: 010 is ten. Other bases have
// the prefixes 0x, 0o and 0b.
func Number(text string) (*big.Rat, error) {
	text = Word(text)
	switch {
	case len(text) > maxNumber:
		return nil, errRange
	case commaInNumber.MatchString(text):
		return nil, errComma
	case numberInBase.MatchString(text):
		if n, ok := new(big.Int).SetString(text, 0); ok {
			return new(big.Rat).SetInt(n), nil
		}
	case decimalNumber.MatchString(text):
		if n, ok := new(big.Rat).SetString(strings.ReplaceAll(text, "_", "")); ok {
			return n, nil
		}
	}
	return nil, errNumber
}

var errNumber = errors.New("write a number")

// Int reads a whole number, see [Number].
func Int(text string) (int64, error) {
	n, err := whole(text)
	switch {
	case err != nil:
		return 0, err
	case !n.IsInt64():
		return 0, errRange
	}
	return n.Int64(), nil
}

// Uint reads a whole number that is not negative, see [Number].
func Uint(text string) (uint64, error) {
	n, err := whole(text)
	switch {
	case errors.Is(err, errWhole), err == nil && n.Sign() < 0:
		return 0, errors.New("write a whole number that is not negative")
	case err != nil:
		return 0, err
	case !n.IsUint64():
		return 0, errRange
	}
	return n.Uint64(), nil
}

func whole(text string) (*big.Int, error) {
	n, err := Number(text)
	switch {
	case errors.Is(err, errNumber), err == nil && !n.IsInt():
		return nil, errWhole
	case err != nil:
		return nil, err
	case thousands.MatchString(Word(text)):
		return nil, errors.New("a point can separate thousands or decimals: write the number without it")
	}
	return n.Num(), nil
}

// times returns a number of units, rounded toward 0.
func times(n *big.Rat, unit int64) *big.Int {
	product := new(big.Int).Mul(n.Num(), big.NewInt(unit))
	return product.Quo(product, n.Denom())
}
