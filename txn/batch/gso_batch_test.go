package batch

import (
	"strings"

	"github.com/anodekv/anode/internal/wire"
)

func largeValuesShareAGSOBatch() {
	c, p := start()
	for i := range 30 {
		p.put(strings.Repeat("L", 1000), c.key(0, i))
		p.put(strings.Repeat("s", 100), c.key(0, -1-i))
	}
	p.settle()
	gsoBatches := 0
	for _, m := range p.requests(wire.KindSubmit) {
		large, size := strings.Contains(string(m.Body), "LLLL"), wire.HeaderSize+len(m.Body)
		expect(size <= 1400 || size <= gsoBatchBytes && !strings.Contains(string(m.Body), "ssss"), "a request has %d bytes", size)
		if large {
			gsoBatches++
		}
	}
	expect(gsoBatches == 2, "30 kB take %d requests", gsoBatches)

	p.SetDatagramBytes(576)
	p.forget()
	for i := range 10 {
		p.put(strings.Repeat("L", 300), c.key(0, i))
	}
	p.settle()
	p.expectSent(10, wire.KindSubmit)
}
