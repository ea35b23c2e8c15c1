package parse

import (
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
	_ "time/tzdata"
	"unicode/utf16"
)

// check reads each text. A wanted result that begins with "!" is a part of the error.
func check[T any](t *testing.T, read func(string) (T, error), cases map[string]string) {
	t.Helper()
	for text, want := range cases {
		got, err := read(text)
		if why, refused := strings.CutPrefix(want, "!"); refused {
			if err == nil || !strings.Contains(err.Error(), why) {
				t.Errorf("%q: %v, %v; want an error with %q", text, got, err, why)
			}
		} else if err != nil || fmt.Sprint(got) != want {
			t.Errorf("%q: %v, %v; want %s", text, got, err, want)
		}
	}
}

func inUTF16(text string, order binary.AppendByteOrder) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func TestText(t *testing.T) {
	const text = "put é 😀\r\n"
	check(t, func(file string) (string, error) { return Text([]byte(file)) }, map[string]string{
		"": "", "a": "a", text: text, ByteOrderMark + text: text, "M\xfcller": "M\xfcller", "\xef\xbb": "\xef\xbb",
		inUTF16(ByteOrderMark+text, binary.LittleEndian): text, inUTF16(text, binary.LittleEndian): "!save it as UTF-8",
		inUTF16(ByteOrderMark+text, binary.BigEndian): text, inUTF16(text, binary.BigEndian): "!save it as UTF-8",
		"\xff\xfe\x00\x00a\x00\x00\x00": "!save it as UTF-8", ByteOrderMark + "M\xfcller": "M\xfcller",
		"\xff\xfe\x3d\xd8a\x00": "\ufffda",
	})
}

func TestWords(t *testing.T) {
	check(t, Bool, map[string]string{
		"true": "true", "Yes": "true", "ON\r": "true", "1": "true", `"false"`: "false", "no": "false", "0": "false",
		"": "!true or false", "2": "!true or false",
	})
	check(t, func(s string) (string, error) { return Choice(s, "auto", "on", "off") }, map[string]string{
		"AUTO": "auto", "false": "off", "yes": "on", "“on”": "on", "": "!must be auto, on or off", "of": "!must be",
	})
	check(t, func(s string) (string, error) { return Choice(s, "sync", "async") }, map[string]string{"true": "!must be"})
	check(t, func(s string) ([]string, error) { return List(s), nil }, map[string]string{
		"a,b": "[a b]", " a, b,\r": "[a b]", "a b;c": "[a b c]", `["a", "b"]`: "[a b]", `"a","b"`: "[a b]", `'a,b'`: "[a b]",
		"[::1]:1,[::2]:2": "[[::1]:1 [::2]:2]", ",": "[]",
	})
}

// refusing adds texts to some cases, whose errors must contain why.
func refusing(cases map[string]string, why string, texts ...string) map[string]string {
	for _, text := range texts {
		cases[text] = "!" + why
	}
	return cases
}

func TestNumbers(t *testing.T) {
	check(t, Int, refusing(map[string]string{
		"010": "10", "08": "8", "+5": "5", "-9223372036854775808": "-9223372036854775808", "' 7'\r": "7",
		"9223372036854775808": "!too large",
	}, "decimal digits", "", "1_000", "0x10", "0o10", "1e3", "1.5", "1,000", "1.000", "1 000", "10k"))
	check(t, Uint, map[string]string{"18446744073709551615": "18446744073709551615", "010": "10", "-1": "!not negative"})
}

func TestDurations(t *testing.T) {
	check(t, Duration, refusing(map[string]string{
		"0": "0s", "150ms": "150ms", "1d": "24h0m0s", "1d12h": "36h0m0s", "1w": "168h0m0s", "1.5d": "36h0m0s",
		"010s": "10s", "-1s": "-1s", "'30s'\r": "30s", "10µs": "10µs",
	}, "a number and a unit", "", "30", "1h30", "00:30", "1M", "1mo", "1y", "7D", "5 min", "PT5M", "1,5h", "1e3ms", "200000d", "1h-5m"))
}

func TestSizes(t *testing.T) {
	check(t, Size, refusing(map[string]string{
		"0": "0", "4096": "4096", "2Gi": "2147483648", "2GiB": "2147483648", "2g": "2147483648", "2 GB": "2000000000",
		"2gb": "2000000000", "1.5G": "1610612736", "16KiB": "16384", "16k": "16384", "16kB": "16000", "512B": "512",
		"1T": "1099511627776", "010M": "10485760", "010": "10", "8.2MB": "8200000", "9999999T": "!too large",
	}, "500MB", "", "-1", "1.5", "1.000", "50%", "1,5G", "2Gbit", "1e9", "0xfb", "0b1"))
}

func TestTimes(t *testing.T) {
	berlin, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	cases := map[string]string{
		"2026-12-26 20:42": "2026-12-26T19:42:00Z", "2026-12-26T19:42:07,25+00:00": "2026-12-26T19:42:07.25Z",
		"@1798314127.25": "2026-12-26T19:42:07.25Z", "2026-10-25 02:30 CEST": "2026-10-25T00:30:00Z",
		"2026-12-26 19:42 CST": "!can mean several", "2026-12-26 19:42 GMT+1": "!can mean several",
		"2026-10-25 02:30": "!twice", "2026-03-29 02:30": "!never showed", "2026-10-25 02:30 CET": "2026-10-25T01:30:00Z",
		"0001-01-01T00:00:00Z": "!between 1970", "9999-01-01 00:00": "!between 1970",
	}
	refusing(cases, "write a time", "", " ", "2026-12-26", "19:42", "yesterday", "01/02/2026 10:00", "1798314127", "@1798314127000", "@0",
		"@9999999999", "2026-12-26 19:42 UTC+1", "2026-02-30 10:00", "2026-12-26 14:42:07 America/New_York", "20261226T194207Z",
		"2026-12-26 19:42 +05", "2026-12-26 19:42:07 +05", "2026-12-26 07:42:07 PM")
	for _, text := range []string{
		"2026-12-26T19:42:07Z", "2026-12-26t19:42:07z", "2026-12-26 19:42:07+00:00", "2026-12-26 19:42:07+00", "2026-12-26 19:42:07 UTC",
		"2026-12-26T19:42:07+0000", "@1798314127", "2026-12-26 20:42:07", "2026-12-26T20:42:07", "2026-12-26 20:42:07 CET",
		"2026-12-26 14:12:07 -0530", "Sat Dec 26 19:42:07 UTC 2026", "Sat Dec 26 07:42:07 PM UTC 2026", "Sat Dec 26 20:42:07 CET 2026",
		"Sat 2026-12-26 19:42:07 UTC", "\"2026-12-26  19:42:07 utc\"\r\n",
	} {
		cases[text] = "2026-12-26T19:42:07Z"
	}
	check(t, func(text string) (string, error) {
		at, err := Time(text, berlin)
		return at.UTC().Format(time.RFC3339Nano), err
	}, cases)
}

func TestAddresses(t *testing.T) {
	check(t, Host, map[string]string{
		"10.0.0.1": "10.0.0.1", "db_1.example.": "db_1.example.", " h\r": "h", "[::1]": "::1", "1a": "1a",
		"http://h": "!URL", "h:7000": "!no port", "[::1]:7000": "!no port", "10.0.0.1/24": "!network", "010.0.0.1": "!leading zeros",
		"10.1": "!four numbers", "10.0.0.256": "!four numbers", "a b": "!one host", "root@h": "!one host", "": "!one host", "${HOST}": "!variables",
	})
	check(t, func(s string) (Address, error) { return HostPort(s, "http") }, map[string]string{
		"h:1": "h:1", ":1": ":1", "[::1]:1": "[::1]:1", "HTTP://h:1/": "h:1", "h:07000": "h:7000",
		"h": "!a host and a port", "https://h:1": "!URL", "http://h:1/status": "!URL", "::1:7000": "!brackets", "h:65536": "!the port",
		"h:http": "!the port", "a:1,b:2": "!only one",
	})
}

func TestPaths(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.MkdirAll("~/old", 0o700); err != nil {
		t.Fatal(err)
	}
	check(t, Path, refusing(map[string]string{"/a b/~c": "/a b/~c", "\"/x\"\r": "/x", "/c$/x": "/c$/x", "~/old": "~/old"},
		"write the full path", "~/x", "'~/x'", "~root/x", "$HOME/x", "/a/${DISK}", "/a$$b", "$(pwd)/x"))
	check(t, NewPath, map[string]string{"~/old": "!write the full path"})
}
