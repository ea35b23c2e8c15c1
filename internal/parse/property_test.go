package parse

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// typed returns a value with what shells and files of variables leave around it.
func typed(t *rapid.T, value string) string {
	return fmt.Sprintf(rapid.SampledFrom([]string{"%s", " %s\t", "%s\r\n", `"%s"`, "'%s'\r"}).Draw(t, "around"), value)
}

func TestEveryNumberIsReadAsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.Int64().Draw(t, "n")
		text := typed(t, fmt.Sprintf(rapid.SampledFrom([]string{"%d", "%+d", "%025d"}).Draw(t, "format"), n))
		if got, err := Int(text); got != n || err != nil {
			t.Fatalf("%q: %d, %v", text, got, err)
		}
	})
}

func TestEveryDurationIsReadAsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		d := time.Duration(rapid.Int64().Draw(t, "d"))
		texts := []string{d.String()}
		if d >= 0 {
			const day = 24 * time.Hour
			texts = append(texts, fmt.Sprintf("%dw%dd%v", d/(7*day), d/day%7, d%day))
		}
		for _, text := range texts {
			if got, err := Duration(typed(t, text)); got != d || err != nil {
				t.Fatalf("%q: %v, %v", text, got, err)
			}
		}
	})
}

func TestEverySizeIsReadAsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, power := rapid.Int64Range(0, 1<<20).Draw(t, "n"), rapid.IntRange(1, 4).Draw(t, "power")
		suffix := rapid.SampledFrom([]string{"", "i", "iB", "B"}).Draw(t, "suffix")
		want := n
		for range power {
			want *= map[bool]int64{true: 1000, false: 1024}[suffix == "B"]
		}
		text := fmt.Sprintf("%d%s%c%s", n, rapid.SampledFrom([]string{"", " "}).Draw(t, "space"), " KMGT"[power], suffix)
		for _, text := range []string{text, strings.ToLower(text), strings.ToUpper(text)} {
			if got, err := Size(typed(t, text)); got != want || err != nil {
				t.Fatalf("%q: %d, %v", text, got, err)
			}
		}
	})
}

// A time with an offset is read exactly. One without is read exactly, or refused if the clocks
// showed it twice.
func TestEveryTimeIsReadAsWritten(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		zone, err := time.LoadLocation(rapid.SampledFrom([]string{"UTC", "Europe/Berlin", "America/St_Johns", "Australia/Lord_Howe"}).Draw(t, "zone"))
		if err != nil {
			t.Fatal(err)
		}
		at := time.Unix(rapid.Int64Range(1e9, 2e9).Draw(t, "seconds"), 0).In(zone)
		if change, _ := at.ZoneBounds(); !change.IsZero() && rapid.Bool().Draw(t, "near a change") {
			at = change.Add(time.Duration(rapid.IntRange(-7200, 7200).Draw(t, "after")) * time.Second)
		}
		layout := rapid.SampledFrom([]string{time.RFC3339, time.UnixDate, time.DateTime, "2006-01-02 15:04:05 -0700"}).Draw(t, "layout")
		text := typed(t, at.Format(layout))
		got, err := Time(text, zone)
		if twice := err != nil && strings.Contains(err.Error(), at.Format(time.RFC3339)); !got.Equal(at) && (!twice || strings.Contains(layout, "07")) {
			t.Fatalf("%q: %v, %v", text, got, err)
		}
	})
}

func TestEveryListOfAddressesIsReadAsWritten(t *testing.T) {
	host := rapid.OneOf(rapid.StringMatching(`[a-z][a-z0-9-]{0,9}(\.[a-z]{1,5})?`), rapid.Custom(func(t *rapid.T) string {
		n := rapid.SampledFrom([]int{4, 16}).Draw(t, "bytes")
		ip, _ := netip.AddrFromSlice(rapid.SliceOfN(rapid.Byte(), n, n).Draw(t, "ip"))
		return ip.String()
	}))
	rapid.Check(t, func(t *rapid.T) {
		var want, got []Address
		text := ""
		for _, host := range rapid.SliceOfN(host, 1, 4).Draw(t, "hosts") {
			want = append(want, Address{host, rapid.Uint16().Draw(t, "port")})
			text += want[len(want)-1].String() + rapid.SampledFrom([]string{",", ", ", " ", ";", "\n"}).Draw(t, "separator")
		}
		for _, item := range List(typed(t, text)) {
			a, err := HostPort(item, "")
			if err != nil {
				t.Fatalf("%q: %v", item, err)
			}
			got = append(got, a)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%q: %v", text, got)
		}
	})
}

func TestEveryTextIsReadAsSaved(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := "# " + strings.ReplaceAll(rapid.String().Draw(t, "text"), "\x00", "")
		for _, file := range []string{text, ByteOrderMark + text, inUTF16(ByteOrderMark+text, binary.LittleEndian), inUTF16(ByteOrderMark+text, binary.BigEndian)} {
			if got, err := Text([]byte(file)); got != text || err != nil {
				t.Fatalf("%q: %q, %v", file, got, err)
			}
		}
	})
}

// No reader panics, each reads its own result again, and they agree with the standard library.
func FuzzReaders(f *testing.F) {
	for _, seed := range []string{"1d12h", "1.5h3ms", "0x1_0", "2 GiB", "Sat Dec 26 19:42:07 UTC 2026", "2026-12-26T19:42:07.5+01:00", "[::1]:7000", "\xff\xfea\x00", "${A}/b"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = Text([]byte(text))
		n, err := Int(text)
		if want, bad := strconv.ParseInt(text, 10, 64); bad == nil && (n != want || err != nil) {
			t.Errorf("number: %d, %v", n, err)
		}
		d, err := Duration(text)
		if want, bad := time.ParseDuration(text); bad == nil && (d != want || err != nil) {
			t.Errorf("duration: %v, %v", d, err)
		}
		if size, err := Size(text); err == nil && size < 0 {
			t.Errorf("size: %d", size)
		}
		if at, err := Time(text, time.UTC); err == nil {
			if want, bad := time.Parse(time.RFC3339Nano, text); bad == nil && !at.Equal(want) || at.UnixNano() <= 0 {
				t.Errorf("time: %v", at)
			}
		}
		if a, err := HostPort(text, "http"); err == nil {
			if again, err := HostPort(a.String(), ""); again != a || err != nil {
				t.Errorf("address: %v, then %v, %v", a, again, err)
			}
		}
	})
}
