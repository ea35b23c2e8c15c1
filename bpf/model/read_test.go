package model_test

import (
	"net/netip"
	"testing"

	"github.com/anodekv/anode/bpf/model"
	"github.com/anodekv/anode/internal/wire"
	"github.com/anodekv/anode/internal/wire/readcache"
)

// What another CPU does during a read. Package bpf compares all sequential cases with the programs.
func TestAReadNoticesWhatEndsMeanwhile(t *testing.T) {
	leader, client := netip.MustParseAddrPort("10.0.0.1:7000"), netip.MustParseAddrPort("10.0.0.9:9")
	config := model.Config{Members: []model.Member{{Addr: leader}}, AnswerBytes: 1400}
	proofs := wire.NewAddressProofs(wire.Key{})
	request, err := (&wire.Frame{Header: wire.Header{Kind: wire.KindCachedRead, Sender: wire.ClientSender, Chosen: proofs.InStep(client, 0)},
		Body: (&readcache.Head{Nonce: 1, Tag: 1, Limit: 1400, Asks: true}).Append(nil)}).Append(nil)
	if err != nil {
		t.Fatal(err)
	}
	for want, meanwhile := range map[model.Reason]func(*model.Slot, *readcache.Table){
		model.ReasonReadHit:    func(_ *model.Slot, table *readcache.Table) { table.Remove(1) }, // the read came first
		model.ReasonReadFenced: func(s *model.Slot, _ *readcache.Table) { s.BeginReads(config) },
		model.ReasonReadAbsent: func(_ *model.Slot, table *readcache.Table) {
			for range readcache.MinLines {
				table.Add(readcache.Name{Tag: 2}, make([]byte, 8))
			}
		},
	} {
		m := model.NewMachine(1)
		s := m.Open(model.Key{Addr: leader})
		table, generation := s.BeginReads(config)
		s.ExtendReads(readcache.Times{Until: 1})
		table.Add(readcache.Name{Tag: 1, Generation: generation}, make([]byte, 8))
		m.Between = func() { meanwhile(s, table) }
		m.Datagram(client, leader, request)
		if s.Counts[want] != 1 {
			t.Errorf("want %v, counted %v", want, s.Counts)
		}
	}
}
