package redis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/anodekv/anode/redis/internal/acl"
	"github.com/anodekv/anode/redis/internal/command"
)

// The limits for the prefixes of one client.
const maxPrefixes, maxPrefixBytes = 1024, 64 << 10

// trackingOptions are those of CLIENT TRACKING.
type trackingOptions struct {
	on, broadcast, optIn, optOut, noLoop bool

	redirect *conn    // or nil
	prefixes []string // in order, and without overlaps
}

// caller says what a command means for the cache of its client.
type caller struct {
	tracker *tracker // nil unless the client tracks
	caches  bool     // the keys that the command reads are tracked
}

// caching is what holds for the next command, or for all commands of the next EXEC.
type caching struct {
	chosen bool // CLIENT CACHING has reversed the default
	spent  bool // that command has begun
	// queued means that MULTI has a CLIENT TRACKING. It takes effect only after the commit, so the
	// reads behind it are missed.
	queued, missed bool
}

// setCaller is called when a command arrives.
func (c *conn) setCaller(cl *call) {
	k, next := &c.tracker, &c.caching
	if next.spent && c.multi == nil {
		*next = caching{}
	}
	if next.spent = cl.own == nil || cl.own.name != "client"; !next.spent && c.multi != nil && len(cl.args) > 1 {
		sub := lower(cl.args[1])
		next.queued = next.queued || sub == "tracking"
		next.chosen = next.chosen || sub == "caching" && k.optIn
	}
	next.missed = next.missed || next.queued && cl.usesData()
	if k.on {
		cl.caller = caller{k, !k.broadcast && (!k.optIn || next.chosen) && (!k.optOut || !next.chosen)}
	}
}

// track is CLIENT TRACKING.
func (c *conn) track(args [][]byte) {
	o, refusal := c.parseTracking(args[1:])
	switch mode := lower(args[0]); {
	case refusal != "":
	case mode == "off":
		c.stopTracking()
	case mode != "on":
		refusal = syntaxError
	default:
		if refusal = cmp.Or(o.conflict(&c.tracker.trackingOptions), o.mergePrefixes(c)); refusal == "" {
			c.s.startTracking(func() { c.register(o) })
		}
	}
	if refusal != "" {
		c.w.Error(refusal)
	} else {
		c.w.OK()
	}
}

func (c *conn) parseTracking(args [][]byte) (o trackingOptions, refusal string) {
	flags := map[string]*bool{"bcast": &o.broadcast, "optin": &o.optIn, "optout": &o.optOut, "noloop": &o.noLoop}
	for i := 0; i < len(args) && refusal == ""; i++ {
		switch word := lower(args[i]); {
		case flags[word] != nil:
			*flags[word] = true
		case word == "prefix" && i+1 < len(args):
			i++
			o.prefixes = append(o.prefixes, string(args[i]))
		case word != "redirect" || i+1 == len(args):
			refusal = syntaxError
		case o.redirect != nil:
			refusal = "ERR A client can only redirect to a single other client"
		default:
			i++
			o.redirect, refusal = c.redirectTarget(args[i])
		}
	}
	o.on = true
	return o, refusal
}

// redirectTarget returns a connection of this server that has the same user.
func (c *conn) redirectTarget(arg []byte) (target *conn, refusal string) {
	id, ok := command.ParseInt(arg)
	if !ok {
		return nil, notInteger
	}
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if target = c.s.conns[id]; target == nil || target.ending.Load() || target.user.Load().Name() != c.user.Load().Name() {
		return nil, "ERR The client ID you want redirect to does not exist"
	}
	return target, ""
}

// conflict returns the error for options that do not fit together, or do not fit the present ones.
func (o *trackingOptions) conflict(present *trackingOptions) string {
	const advice = " before disabling tracking for this client, and then re-enabling it with a different mode."
	switch {
	case !o.broadcast && len(o.prefixes) > 0:
		return "ERR PREFIX option requires BCAST mode to be enabled"
	case present.on && o.broadcast != present.broadcast:
		return "ERR You can't switch BCAST mode on/off" + advice
	case o.broadcast && (o.optIn || o.optOut):
		return "ERR OPTIN and OPTOUT are not compatible with BCAST"
	case o.optIn && o.optOut:
		return "ERR You can't use both OPTIN and OPTOUT"
	case o.optIn && present.optOut, o.optOut && present.optIn:
		return "ERR You can't switch OPTIN/OPTOUT mode" + advice
	}
	return ""
}

// mergePrefixes adds the present prefixes of a client, or returns an error.
func (o *trackingOptions) mergePrefixes(c *conn) string {
	const overlap = "ERR Prefix '%.128s' overlaps with %s prefix '%.128s'. Prefixes for a single client must not overlap."
	if len(o.prefixes) == 0 {
		if o.broadcast {
			o.prefixes = []string{""}
		}
		return ""
	}
	present, size := c.tracker.prefixes, 0
	all := slices.Concat(present, o.prefixes)
	for _, prefix := range all {
		size += len(prefix)
	}
	if len(all) > maxPrefixes || size > maxPrefixBytes {
		return fmt.Sprintf("ERR a client has at most %d prefixes, with %d bytes", maxPrefixes, maxPrefixBytes)
	}
	for i, prefix := range o.prefixes {
		overlaps := func(other string) bool { return strings.HasPrefix(prefix, other) || strings.HasPrefix(other, prefix) }
		if u := c.user.Load(); u.Readable(prefix) == nil {
			return u.DenyKey("client|tracking", acl.Read, prefix)
		}
		if at := slices.IndexFunc(present, overlaps); at >= 0 {
			return fmt.Sprintf(overlap, prefix, "an existing", present[at])
		}
		if at := slices.IndexFunc(o.prefixes[i+1:], overlaps); at >= 0 {
			return fmt.Sprintf(overlap, prefix, "another provided", o.prefixes[i+1+at])
		}
	}
	slices.Sort(all)
	o.prefixes = all
	return ""
}

// register sets the options of a client. The caller holds the mutex of tracking.
func (c *conn) register(o trackingOptions) {
	k, t := &c.tracker, &c.s.tracking
	if !k.on {
		k.conn, k.names, k.permissions = c, map[string]bool{}, c.user.Load().Permissions()
	}
	k.trackingOptions, k.broken, t.trackers[k] = o, false, true
	if o.broadcast {
		t.broadcast[k] = true
	}
	if k.hold(false); c.caching.missed {
		k.invalidate(nil)
	}
}

func (c *conn) stopTracking() {
	k, t := &c.tracker, &c.s.tracking
	if c.caching.chosen = false; !k.on {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.remove(k)
	k.trackingOptions = trackingOptions{redirect: k.redirect} // for the invalidations that are held
}

// chooseCaching is CLIENT CACHING.
func (c *conn) chooseCaching(choice string) {
	switch k := &c.tracker; {
	case !k.on:
		c.w.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled")
	case choice != "yes" && choice != "no":
		c.w.Error(syntaxError)
	case choice == "yes" && !k.optIn:
		c.w.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
	case choice == "no" && !k.optOut:
		c.w.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
	default:
		c.caching.chosen = true
		c.w.OK()
	}
}

// trackingState is the state of a client as others see it.
type trackingState struct {
	trackingOptions
	broken bool
	// redirectID is -1 without tracking, and 0 without a redirection.
	redirectID int64
}

func (c *conn) trackingState() trackingState {
	k, t := &c.tracker, &c.s.tracking
	t.mu.Lock()
	defer t.mu.Unlock()
	state := trackingState{trackingOptions: k.trackingOptions, broken: k.on && k.broken}
	if !k.on {
		state.redirectID = -1
	} else if k.redirect != nil {
		state.redirectID = k.redirect.id
	}
	return state
}

// flags returns the letters for CLIENT LIST.
func (s *trackingState) flags() (letters string) {
	for i, set := range []bool{s.on, s.broken, s.broadcast} {
		if set {
			letters += "tRB"[i : i+1]
		}
	}
	return letters
}

// trackingInfo is CLIENT TRACKINGINFO.
func (c *conn) trackingInfo() {
	s, chosen := c.trackingState(), c.caching.chosen
	var flags []string
	for _, flag := range []struct {
		name string
		set  bool
	}{
		{"off", !s.on}, {"on", s.on}, {"bcast", s.broadcast}, {"optin", s.optIn}, {"caching-yes", s.optIn && chosen},
		{"optout", s.optOut}, {"caching-no", s.optOut && chosen}, {"noloop", s.noLoop}, {"broken_redirect", s.broken},
	} {
		if flag.set {
			flags = append(flags, flag.name)
		}
	}
	c.w.Map(3)
	c.w.BulkString("flags")
	c.w.Set(len(flags))
	c.w.BulkStrings(flags...)
	c.w.BulkString("redirect")
	c.w.Int(s.redirectID)
	c.w.BulkString("prefixes")
	c.w.Strings(s.prefixes)
}
