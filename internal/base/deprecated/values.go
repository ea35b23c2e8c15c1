package deprecated

// These functions compute the deprecated fields that are no copy of another field.

// door counts the questions at the base port. Frames for another port are one of its reasons.
func door(node object) any {
	discovery := field[object](node, "discovery")
	return struct {
		Answered uint64            `json:"answered"`
		Rejected map[string]uint64 `json:"rejected,omitempty"`
	}{field[uint64](discovery, "answered"), reasons(discovery, "rejected", map[string]string{"wrong_port": "wrong_door"})}
}

// rejectedFrames counts all rejected frames of a replica by reason.
func rejectedFrames(frames object) any {
	all := reasons(frames, "malformed", map[string]string{
		"not_for_servers": "not_for_servers", "wrong_cluster": "wrong_cluster", "wrong_shard": "wrong_group",
		"wrong_source": "wrong_source", "unproved_address": "unproved_address",
	})
	if len(all) == 0 {
		return nil
	}
	return all
}

// reasons returns the map in a field together with the counters that are not 0. counters has the
// reason for each of their fields.
func reasons(o object, name string, counters map[string]string) map[string]uint64 {
	all := field[map[string]uint64](o, name)
	if all == nil {
		all = map[string]uint64{}
	}
	for counter, reason := range counters {
		if n := field[uint64](o, counter); n > 0 {
			all[reason] = n
		}
	}
	return all
}

// share is the part of a follower's entries that the kernel has acknowledged.
func share(offload object) any {
	offloaded := field[float64](offload, "offloaded")
	return offloaded / max(1, offloaded+field[float64](offload, "claimed")+field[float64](offload, "plain"))
}

// accepted is always true, because a loss that was not accepted is answered with an error.
func accepted(object) any { return true }
