package offloadtest

import (
	"bytes"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/shard/server"
)

// TestCapture sends marked keys and values along each path, and captures all links. Without
// encryption each marker must be found in the frames of its path, which shows that the test would
// see a leak there. With encryption the same frames and counters must appear, and no marker.
func TestCapture(t *testing.T) {
	for _, mode := range []wire.Encryption{wire.EncryptionOff, wire.EncryptionRequired} {
		t.Run(mode.String(), func(t *testing.T) {
			cfg := netns.Config{Shards: 2, Spares: 1, Durability: server.Async, Encryption: mode, Settings: map[string]string{"zone": markedZone}}
			holds(t, cfg, func(ctx context.Context, l *netns.Lab) (err error) {
				c := &capture{Lab: l, t: t, clear: mode == wire.EncryptionOff, secrets: map[string][]byte{}, proposed: map[string][]uint64{}}
				if c.tap, err = tapLinks(l); err != nil {
					return err
				}
				defer c.tap.Close()
				return c.run(ctx)
			})
		})
	}
}

// The metadata has no keys or values, so its marker is the zone of the nodes. The limited user may
// write the keys with markedPrefix.
const markedZone, markedUser, markedPrefix, markedPassword = "zone-5e1f07c3", "user-5e1f07c3", "prefix-5e1f07c3/", "password-5e1f07c3"

// capture is a lab whose links are tapped.
type capture struct {
	*netns.Lab
	t     *testing.T
	clear bool
	tap   *tap
	// secrets are what encryption must hide, by a name for people.
	secrets map[string][]byte
	// carried are the markers of the paths that were followed.
	carried []string
	// proposed has the keys that were written in proposals, and guesses of their commands' XXH64.
	proposed map[string][]uint64
}

// hide adds a secret, and its XXH64 in both byte orders.
func (c *capture) hide(name string, secret []byte) {
	sum := xxhash.Sum64(secret)
	c.secrets[name] = secret[:min(len(secret), 64)]
	c.secrets["the XXH64 of "+name] = binary.LittleEndian.AppendUint64(nil, sum)
	c.secrets["the big-endian XXH64 of "+name] = binary.BigEndian.AppendUint64(nil, sum)
}

func (c *capture) run(ctx context.Context) error {
	for _, marker := range []string{markedZone, markedUser, markedPrefix, markedPassword} {
		c.hide(marker, []byte(marker))
	}
	if !c.clear { // without encryption there are no users, and "default" takes both parts
		if err := c.addUser(ctx); err != nil {
			return err
		}
	}
	for _, p := range paths {
		for _, user := range p.users {
			began := time.Now()
			if err := c.follow(ctx, &p, user); err != nil {
				return fmt.Errorf("%s, as %s: %w", p.name, user, err)
			}
			c.t.Logf("%s, as %s: %v", p.name, user, time.Since(began).Round(time.Millisecond))
		}
	}
	if err := c.tap.read(); err != nil {
		return err
	}
	all := decode(c.tap.packets)
	c.t.Logf("%d packets, %d secrets", len(c.tap.packets), len(c.secrets))
	if c.clear {
		return errors.Join(c.guess(all), c.allFound(all))
	}
	return errors.Join(c.guess(all), c.leaks(all))
}

// addUser adds the limited user. Its credential and the keys of the cluster are secrets, too.
func (c *capture) addUser(ctx context.Context) error {
	if err := c.AddUser(ctx, markedUser, markedPrefix); err != nil {
		return err
	}
	for _, file := range []string{filepath.Join(c.Dir(), "keys"), c.CredentialFile(markedUser)} {
		lines, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(lines)) {
			name, digits, _ := strings.Cut(strings.TrimSpace(line), ": ")
			key, err := hex.DecodeString(digits)
			if err != nil || len(key) != wire.KeySize {
				return fmt.Errorf("%s has a line without a key", file)
			}
			c.hide("the "+name+" key of "+file, key)
			c.hide("the digits of the "+name+" key of "+file, []byte(digits))
		}
	}
	return denied(ctx, c.trip("denials", limited))
}

// follow uses a path until its frames are in the capture and its counters have risen. On a busy
// machine the product may choose another path at first.
func (c *capture) follow(ctx context.Context, p *path, user string) error {
	t := c.trip(p.name, user)
	before, err := c.counters(ctx, p.counters)
	if err = errors.Join(err, c.tap.read()); err != nil {
		return err
	}
	first := len(c.tap.packets)
	var missing error
	for until, again := time.Now().Add(patience), time.Now(); time.Now().Before(until); time.Sleep(20 * time.Millisecond) {
		if !time.Now().Before(again) {
			if err := p.use(ctx, t); err != nil {
				return err
			}
			again = time.Now().Add(time.Second)
		}
		after, err := c.counters(ctx, p.counters)
		if err = errors.Join(err, c.tap.read()); err != nil {
			return err
		}
		missing = t.missing(decode(c.tap.packets[first:]), p)
		for i, name := range p.counters {
			if after[i] <= before[i] {
				missing = errors.Join(missing, fmt.Errorf("%s has not risen from %v", name, before[i]))
			}
		}
		if missing == nil {
			c.carried = append(c.carried, p.markers(t)...)
			return nil
		}
	}
	return missing
}

// missing tells which carriers of a path have too few bytes for the data or, without encryption,
// lack a marker.
func (t *trip) missing(seen *traffic, p *path) (err error) {
	markers := p.markers(t)
	least := len(markers[0])
	if slices.Contains(markers, t.valueMarker) {
		least = t.valueBytes
	}
	for _, by := range p.carriers {
		bodies := seen.of(by)
		if n := len(slices.Concat(bodies...)); n < least {
			err = errors.Join(err, fmt.Errorf("%v has %d of %d bytes; there are %v", by, n, least, slices.Collect(maps.Keys(seen.frames))))
			continue
		}
		for _, m := range markers {
			if t.clear && !contains(bodies, []byte(m)) {
				err = errors.Join(err, fmt.Errorf("%s is not in %v, but in %v", m, by, seen.holders([]byte(m))))
			}
		}
	}
	return err
}

// counters adds up metrics of all nodes. A counter is a name, and perhaps one label.
func (c *capture) counters(ctx context.Context, counters []string) ([]float64, error) {
	if len(counters) == 0 {
		return nil, nil
	}
	metrics, err := c.scrape(ctx, "/metrics")
	sums := make([]float64, len(counters))
	for line := range strings.Lines(metrics) {
		for i, counter := range counters {
			name, label, _ := strings.Cut(counter, " ")
			if (strings.HasPrefix(line, name+"{") || strings.HasPrefix(line, name+" ")) && strings.Contains(line, label) {
				n, bad := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
				sums[i], err = sums[i]+n, errors.Join(err, bad)
			}
		}
	}
	return sums, err
}

// scrape reads a route of all admin ports. It asks through the switch, so the answers are captured.
func (c *capture) scrape(ctx context.Context, route string) (string, error) {
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DisableCompression: true}}
	var all strings.Builder
	for _, i := range c.Members() {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(c.Nodes()[i].IP, fmt.Sprint(adminPort))+route, nil)
		if err != nil {
			return "", err
		}
		reply, err := web.Do(request)
		if err != nil {
			return "", err
		}
		_, err = io.Copy(&all, reply.Body)
		if err = errors.Join(err, reply.Body.Close()); err != nil || reply.StatusCode != http.StatusOK {
			return "", errors.Join(fmt.Errorf("node %d, %s: %s", i, route, reply.Status), err)
		}
	}
	return all.String(), nil
}

// allFound checks the search of [capture.leaks]: without encryption it must find each marker.
func (c *capture) allFound(all *traffic) (err error) {
	found := all.find(slices.Collect(maps.Values(c.secrets))...)
	for _, marker := range c.carried {
		if len(found[marker]) == 0 {
			err = errors.Join(err, fmt.Errorf("the search misses %s", marker))
		}
	}
	return err
}

// bodiesInPlaintext are the kinds that need no encryption. They carry handshakes, padding, parts of
// other frames, or the digest of a layout before a login.
var bodiesInPlaintext = []wire.Kind{wire.KindLogin, wire.KindLoginReply, wire.KindHello, wire.KindWelcome, wire.KindClientHello,
	wire.KindClientWelcome, wire.KindConnect, wire.KindInvitation, wire.KindPathProbe, wire.KindPiece, wire.KindFragment, wire.KindTopology}

// leaks tells which secrets are readable, and which frames are in plaintext, also without a marker.
func (c *capture) leaks(all *traffic) (err error) {
	found := all.find(slices.Collect(maps.Values(c.secrets))...)
	// The admin port shows the layout of the cluster to those who may scrape it.
	found[markedZone] = slices.DeleteFunc(found[markedZone], func(w way) bool { return w == atAdmin })
	for _, name := range slices.Sorted(maps.Keys(c.secrets)) {
		if secret := c.secrets[name]; len(found[string(secret)]) > 0 {
			err = errors.Join(err, fmt.Errorf("%s is readable in %q: %v", name, found[string(secret)], all.holders(secret)))
		}
	}
	for by, frames := range all.frames {
		i := slices.IndexFunc(frames, func(f wire.Frame) bool { return f.Flags&wire.FlagEncrypted == 0 && len(bytes.Trim(f.Body, "\x00")) > 0 })
		if i >= 0 && !slices.Contains(bodiesInPlaintext, by.kind) {
			err = errors.Join(err, fmt.Errorf("%v is not encrypted: %.100q", by, frames[i].Body))
		}
	}
	return err
}

// guess tests right guesses of keys and commands against the heads of proposals, which are never
// encrypted. Without encryption most must be confirmed; a command that was repeated may have other
// bytes. With it none may be. But a cell has 14 bits, so a few keys match by chance, never half.
func (c *capture) guess(all *traffic) error {
	cells, hashes := map[wire.Cell]bool{}, map[uint64]bool{}
	for _, body := range all.of(carrier{wire.KindPropose, inDatagram}) {
		if p, ok := wire.ParseProposal(body); ok {
			hashes[p.Hash] = true
			for _, cell := range p.Cells {
				cells[cell] = true
			}
		}
	}
	keys, commands := 0, 0
	for key, guesses := range c.proposed {
		if cells[wire.CellOf([]byte(key))] {
			keys++
		}
		if slices.ContainsFunc(guesses, func(h uint64) bool { return hashes[h] }) {
			commands++
		}
	}
	if n := len(c.proposed); c.clear && 2*min(keys, commands) <= n || !c.clear && (2*keys >= n || commands > 0) {
		return fmt.Errorf("the heads of %d proposals confirm %d keys and %d commands", n, keys, commands)
	}
	return nil
}
