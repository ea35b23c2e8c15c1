package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"
)

// template is the commands of one operation. Its text has words between spaces:
//
//	A ; B      B is sent after the reply to A
//	A & B      both are sent together
//	10*A,B     stands for ten times A B
//	$key       is one of the [placeholders]
//
// The indexes are the round trip, the command and the word.
type template [][][]string

func parseTemplate(text string) (t template) {
	for trip := range strings.SplitSeq(text, " ; ") {
		var words []string
		for word := range strings.FieldsSeq(trip) {
			count, repeated, found := strings.Cut(word, "*")
			if n, err := strconv.Atoi(count); found && err == nil {
				words = append(words, slices.Repeat(strings.Split(repeated, ","), n)...)
			} else {
				words = append(words, word)
			}
		}
		var commands [][]string
		for command := range strings.SplitSeq(strings.TrimSuffix(strings.Join(words, " "), " &"), " & ") {
			commands = append(commands, strings.Fields(command))
		}
		t = append(t, commands)
	}
	return t
}

const (
	readScript = `return redis.call('GET', KEYS[1])`
	swapScript = `local old = redis.call('GET', KEYS[1]); redis.call('SET', KEYS[1], ARGV[1]); return old`
)

var readSHA, swapSHA = redis.NewScript(1, readScript).Hash(), redis.NewScript(1, swapScript).Hash()

// placeholders are the words that change between operations, or that are too long for a table.
var placeholders = map[string]func(*caller) string{
	"$key":     func(c *caller) string { return c.key },
	"$next":    func(c *caller) string { return c.data.key((c.number + 1) % c.data.keys) },
	"$any":     (*caller).anyKey,
	"$tmp":     func(c *caller) string { return c.tmp },
	"$new":     func(c *caller) string { c.serial++; return c.tmp + strconv.Itoa(c.serial) },
	"$prefix":  (*caller).prefix,
	"$pattern": func(c *caller) string { return c.prefix() + "*" },
	"$index":   func(c *caller) string { return strconv.Itoa(c.index) },
	"$member":  func(c *caller) string { return padded(c.index) },
	"$item":    func(c *caller) string { return item(c.index) },
	"$value":   func(c *caller) string { return string(c.value()) },
	"$serial":  func(c *caller) string { return strconv.Itoa(c.serial) },
	"$reply":   func(c *caller) string { return string(c.reply) },
	"$read":    func(*caller) string { return readScript },
	"$swap":    func(*caller) string { return swapScript },
	"$readSHA": func(*caller) string { return readSHA },
	"$swapSHA": func(*caller) string { return swapSHA },
}

// prefix begins the names of the key and of its neighbours, which are 100 keys together.
func (c *caller) prefix() string { return c.key[:len(c.key)-2] }

func (c *caller) expand(word string) string {
	if word[0] != '$' {
		return word
	}
	return placeholders[word](c)
}

// respConn is a connection to a Redis server that checks replies and drops them. A library would
// spend more time on a long reply than the server, and so move all ratios towards 1.
type respConn struct {
	net.Conn
	in        *bufio.Reader
	out, last []byte // last is the last string of the replies
}

func dialRESP(ctx context.Context, addr string) (*respConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	return &respConn{Conn: conn, in: bufio.NewReaderSize(conn, 64<<10)}, nil
}

// run sends the commands of one operation.
func (r *respConn) run(t template, c *caller) error {
	for i, trip := range t {
		r.out = r.out[:0]
		for _, command := range trip {
			r.header('*', len(command))
			for _, word := range command {
				word = c.expand(word)
				r.header('$', len(word))
				r.out = append(append(r.out, word...), "\r\n"...)
			}
		}
		if _, err := r.Write(r.out); err != nil {
			return err
		}
		for _, command := range trip {
			if err := r.receive(true); err != nil {
				return fmt.Errorf("%s: %w", command[0], err)
			}
		}
		if i == 0 {
			c.reply = append(c.reply[:0], r.last...)
		}
	}
	return nil
}

func (r *respConn) header(kind byte, n int) {
	r.out = append(strconv.AppendInt(append(r.out, kind), int64(n), 10), "\r\n"...)
}

var errNothingFound = errors.New("the reply is null or empty, so the row misses its data")

// receive reads a whole reply, or a part of one.
func (r *respConn) receive(whole bool) error {
	line, err := r.in.ReadSlice('\n')
	switch {
	case err != nil:
		return err
	case line[0] == '-':
		return errors.New(strings.TrimSpace(string(line[1:])))
	case line[0] != '$' && line[0] != '*':
		return nil
	}
	n, err := strconv.Atoi(string(line[1 : len(line)-2]))
	switch {
	case err != nil:
	case n < 0 || n == 0 && whole:
		err = errNothingFound
	case line[0] == '*':
		for ; n > 0 && err == nil; n-- {
			err = r.receive(false)
		}
	default:
		r.last = slices.Grow(r.last[:0], n+2)[:n+2]
		_, err = io.ReadFull(r.in, r.last)
		r.last = r.last[:n]
	}
	return err
}

func atAnode(b *testbed) string { return b.front }
func atRedis(b *testbed) string { return b.redis.primary }

// subscribeFor names the command that subscribes to the messages of a command.
var subscribeFor = map[string]string{"PUBLISH": "SUBSCRIBE", "SPUBLISH": "SSUBSCRIBE"}

// sending is the side that sends a template, with a connection for each caller. If it begins by
// publishing, the operation ends when a second connection has received the message.
func sending(at func(*testbed) string, text string) side {
	t := parseTemplate(text)
	return func(ctx context.Context, b *testbed, c *caller) (operation, error) {
		conn, err := dialRESP(ctx, at(b))
		send := func() error { c.next(); return conn.run(t, c) }
		subscribe, publishes := subscribeFor[t[0][0][0]]
		if err != nil || !publishes {
			return send, err
		}
		listener, err := dialRESP(ctx, at(b))
		if err != nil {
			return nil, err
		}
		return func() error {
			if err := send(); err != nil {
				return err
			}
			return listener.receive(true)
		}, listener.run(parseTemplate(subscribe+" $tmp"), c)
	}
}
