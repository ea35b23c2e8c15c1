package stats

import (
	"bytes"
	"maps"
	"sync"
)

const (
	// maxCodes bounds the codes that are counted separately, because scripts can make up any.
	// maxCodeBytes bounds each of them. All others count as otherCode.
	maxCodes     = 128
	maxCodeBytes = 32
	otherCode    = "ERR"
)

// Code returns the code of a reply, such as "WRONGTYPE", or "" if it is no error.
func Code(reply []byte) string {
	if len(reply) == 0 || reply[0] != '-' {
		return ""
	}
	head := reply[1:min(len(reply), maxCodeBytes+1)]
	end := bytes.IndexFunc(head, func(r rune) bool { return r <= ' ' || r > '~' || r == ':' || r == '#' })
	if end <= 0 || head[end] != ' ' {
		return otherCode
	}
	return string(head[:end])
}

// Errors counts error replies by their code.
type Errors struct {
	mu     sync.Mutex
	byCode map[string]int64
}

// Add counts n errors.
func (e *Errors) Add(code string, n int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.byCode == nil {
		e.byCode = map[string]int64{}
	}
	if e.byCode[code] == 0 && len(e.byCode) >= maxCodes {
		code = otherCode
	}
	e.byCode[code] += n
}

// Counts returns the number of errors with each code, and their sum.
func (e *Errors) Counts() (byCode map[string]int64, sum int64) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, n := range e.byCode {
		sum += n
	}
	return maps.Clone(e.byCode), sum
}

func (e *Errors) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	clear(e.byCode)
}
