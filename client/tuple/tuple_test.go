package tuple_test

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"os/exec"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/anodekv/anode/client/tuple"
)

func Example() {
	key := tuple.Pack("order", "ann@example.com", time.Date(2026, 3, 1, 12, 30, 0, 0, time.UTC), 42)
	fmt.Println(key)

	var customer string
	var number int
	err := tuple.Unpack(key, nil, &customer, nil, &number)
	fmt.Println(customer, number, err)
	// Output:
	// /order,/ann@example.com,@d2026-03-01T12:30:00,+b42,
	// ann@example.com 42 <nil>
}

type (
	userID int32
	name   string
	uuid   [4]byte
)

// Programs have stored these keys, so they must never change.
func TestTheFormatStays(t *testing.T) {
	for want, part := range map[string]any{
		"/,":                         "",
		"/a-b_c.d/e:f@Z9,":           "a-b_c.d/e:f@Z9",
		"/-%00-%20-%2c@%3b_%5ba%60,": "\x00 ,;[`",
		"/~7bm~c3~bc~7d~ff,":         name("{mü}\xff"),
		"+a0,":                       0,
		"+b42,":                      userID(42),
		"+Y57,":                      int8(-42),
		"+t18446744073709551615,":    uint64(math.MaxUint64),
		"+H0776627963145224191,":     int64(math.MinInt64),
		":,":                         []byte{},
		":007b7dff,":                 uuid{0, '{', '}', 255},
		"@a1-01-01T00:00:00,":        time.Time{},
		"@d2024-02-29T23:00:00.25,":  time.Date(2024, 2, 29, 23, 0, 0, 25e7, time.UTC),
	} {
		if got := tuple.Pack(part); got != want {
			t.Errorf("%#v is %s, want %s", part, got, want)
		}
		back := reflect.New(reflect.TypeOf(part))
		err := tuple.Unpack(want, back.Interface())
		if err != nil || !reflect.DeepEqual(back.Elem().Interface(), part) {
			t.Errorf("%s has %#v: %v", want, back.Elem(), err)
		}
	}
}

var pasteable = regexp.MustCompile(`^[+/:@][-%+,./:@~\w]*$`)

// checkPair checks the keys of two parts of one type. order compares the parts.
func checkPair[T any](t *testing.T, a, b T, order func(a, b T) int) {
	t.Helper()
	keyA, keyB := tuple.Pack(a), tuple.Pack(b)
	// The next part must not decide, whether it is the highest or the lowest.
	if want := order(a, b); cmp.Compare(keyA, keyB) != want ||
		want != 0 && (cmp.Compare(keyA+tuple.Pack(time.Now()), keyB+tuple.Pack(-1)) != want || strings.HasPrefix(keyB, keyA)) {
		t.Fatalf("%#v and %#v compare as %d, and have the keys %s and %s", a, b, want, keyA, keyB)
	}
	var backA, backB T
	err := tuple.Unpack(tuple.Pack(a, b), &backA, &backB)
	if err != nil || order(a, backA) != 0 || order(b, backB) != 0 || !pasteable.MatchString(keyA) {
		t.Fatalf("%#v and %#v have the keys %s and %s, and come back as %#v and %#v: %v", a, b, keyA, keyB, backA, backB, err)
	}
}

func checkAll[T any](t *testing.T, parts []T, order func(a, b T) int) {
	t.Helper()
	for _, a := range parts {
		for _, b := range parts {
			checkPair(t, a, b, order)
		}
	}
}

func TestKeysSortByTheirParts(t *testing.T) {
	ascending := []string{""}
	for c := range 256 {
		for _, rest := range []string{"", "\x00", "%", ",", "-", "z", "\xff"} {
			ascending = append(ascending, string([]byte{byte(c)})+rest)
		}
	}
	for i, s := range ascending[1:] {
		checkPair(t, ascending[i], s, strings.Compare)
		checkPair(t, []byte(ascending[i]), []byte(s), bytes.Compare)
	}

	numbers := []int64{math.MinInt64, math.MaxInt64}
	for n, digits := int64(1), 1; digits <= 19; n, digits = 10*n, digits+1 {
		numbers = append(numbers, n-1, n, -n, 1-n)
	}
	checkAll(t, numbers, cmp.Compare)
	checkAll(t, []uint64{0, math.MaxInt64, math.MaxInt64 + 1, 1e19, math.MaxUint64}, cmp.Compare)

	var times []time.Time
	for _, year := range []int{-10000, -1, 0, 1, 1969, 2024, 2263, 9999, 10000} {
		for _, nanoseconds := range []int{0, 1, 5e8, 51e7, 1e9} {
			times = append(times, time.Date(year, 2, 29, 23, 59, 59, nanoseconds, time.UTC))
		}
		times = append(times, time.Date(year, 3, 1, 1, 0, 0, 0, time.FixedZone("east", 7200)))
	}
	checkAll(t, times, time.Time.Compare)
}

func TestAShellLeavesKeysAlone(t *testing.T) {
	var all []byte
	for c := range 256 {
		all = append(all, byte(c))
	}
	keys := []string{tuple.Pack(string(all)), tuple.Pack("~root"), tuple.Pack("a:\xff"), tuple.Pack(-1, all), tuple.Pack(time.Now())}
	out, err := exec.CommandContext(t.Context(), "sh", "-c", "echo "+strings.Join(keys, " ")).Output()
	if want := strings.Join(keys, " ") + "\n"; err != nil || string(out) != want {
		t.Errorf("the shell has made %q of %q: %v", out, want, err)
	}
}

func TestUnpackNamesWhatIsWrong(t *testing.T) {
	for _, c := range []struct {
		key  string
		into any
		want string
	}{
		{"{acme}/a,", new(string), "cut that off"},
		{"/a", new(string), "no packed key"},
		{"/a b,", new(string), "no packed key"},
		{"+b7,", new(int), "no packed key"},
		{"@d2023-02-29T00:00:00,", new(time.Time), "no packed key"},
		{"/a,/b,", new(string), "has 2 parts, and not 1"},
		{"/a,", new(int), "is of type string"},
		{"/a,", new([]byte), "is of type string"},
		{"/a,", "no pointer", "through this string"},
		{"/a,", (*string)(nil), "through this *string"},
		{"+b65,", new(string), "is of type int64"},
		{"+c128,", new(int8), "through this *int8"},
		{"+Z8,", new(uint64), "through this *uint64"},
		{tuple.Pack(uint64(math.MaxUint64)), new(int64), "through this *int64"},
		{tuple.Pack(uint64(math.MaxUint64)), new(uint32), "through this *uint32"},
		{":0102030405,", new(uuid), "through this *tuple_test.uuid"},
	} {
		if err := tuple.Unpack(c.key, c.into); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s into %T: %v, want %q", c.key, c.into, err, c.want)
		}
	}
}

func TestPackNamesAWrongType(t *testing.T) {
	for _, part := range []any{1.5, nil, new(int), []int{1}} {
		func() {
			defer func() {
				if got, want := fmt.Sprint(recover()), fmt.Sprintf("part 2 has the type %T", part); !strings.Contains(got, want) {
					t.Errorf("the panic is %q, want %q", got, want)
				}
			}()
			tuple.Pack("first", part)
		}()
	}
}

// Any two strings sort as their keys, and whatever Unpack accepts is the key of its part.
func FuzzKeys(f *testing.F) {
	f.Add("/a-%20~ff,", "+Y57,")
	f.Add("@d2024-02-29T23:00:00.25,", ":00,")
	f.Fuzz(func(t *testing.T, a, b string) {
		checkPair(t, a, b, strings.Compare)
		var part any
		err := tuple.Unpack(a, &part)
		if err == nil && tuple.Pack(part) != a {
			t.Errorf("%q has the part %#v", a, part)
		}
	})
}
