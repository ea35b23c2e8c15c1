package resp

import "bytes"

// Split returns the first reply in the output of a [Writer], and what follows it.
func Split(b []byte) (reply, rest []byte) {
	rest = b
	for missing := 1; missing > 0 && len(rest) > 0; missing-- {
		kind, n, body := Head(rest)
		switch rest = body; kind {
		case '$', '=':
			if n >= 0 {
				rest = rest[min(n+len("\r\n"), len(rest)):]
			}
		case '*', '~', '>':
			missing += max(n, 0)
		case '%':
			missing += 2 * n
		}
	}
	return b[:len(b)-len(rest)], rest
}

// Head reads the first line of a reply, which must not be empty. n is the length of a string or an
// aggregate. It is negative for null, and for all other replies.
func Head(b []byte) (kind byte, n int, body []byte) {
	line, body, _ := bytes.Cut(b, []byte{'\n'})
	if kind = b[0]; kind == '+' || kind == '-' || kind == ':' || len(line) < len("$0\r") {
		return kind, -1, body
	}
	for _, digit := range line[1 : len(line)-1] {
		if digit < '0' || digit > '9' {
			return kind, -1, body
		}
		n = 10*n + int(digit-'0')
	}
	return kind, n, body
}
