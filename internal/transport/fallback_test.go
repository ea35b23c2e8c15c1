package transport

import "testing"

// unreadAnswerIsLost lets the time of a probe pass while its client does not receive.
func unreadAnswerIsLost(t *testing.T) (wrong string) {
	n := startGateway(t, calm)
	udp, err := ListenUDP(address("127.0.0.1", nil), Options{})
	if err != nil {
		t.Fatal(err)
	}
	client := n.client(t, newDual(udp.(socket), nil, optionsWith(tunnelKeys), defaultTimeouts), calm)
	receive := func(conn Conn) {
		if _, err := conn.Recv(make([]Datagram, 4), 0); err != nil {
			t.Fatal(err)
		}
	}

	answered := make(chan bool, 1)
	go func() { answered <- client.probe(client.ports[n.ports[0].Local()]) }()
	eventually(t, "the time of the probe is over", func() bool {
		return client.nextRecv.done.Load() != nil || len(answered) > 0
	})
	// The test reads below the client, because it cannot tell when the answer is in the socket.
	eventually(t, "the answer arrives", func() bool {
		receive(n.ports[0])
		receive(client.udp)
		return allAnswered(client.udp.streams)
	})
	receive(client)
	if !<-answered {
		return "the probe counts as lost"
	}
	return ""
}

func allAnswered(s *streams) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, q := range s.requests {
		if len(q.answer) == 0 {
			return false
		}
	}
	return true
}

func TestAStarvedClientKeepsUDP(t *testing.T) {
	if wrong := unreadAnswerIsLost(t); wrong != "" {
		t.Error(wrong)
	}
}
