package changelog

// keptBlocks bounds a pool. A history forgets about one block for each one that it begins.
const keptBlocks = 4

// pool keeps the memory of forgotten blocks. Without it every write would leave garbage.
type pool struct{ blocks []Block }

// get returns an empty block. text is how long its Text is expected to become.
func (p *pool) get(text int) (b Block) {
	if n := len(p.blocks); n > 0 {
		b, p.blocks = p.blocks[n-1], p.blocks[:n-1]
	}
	if text > blockBytes/2 && cap(b.Text) < blockBytes {
		b.Text = make([]byte, 0, blockBytes) // growing would leave three times as much garbage
	}
	return b
}

// put takes a block that nobody reads any more.
func (p *pool) put(b Block) {
	if len(p.blocks) < keptBlocks {
		clear(b.Long)
		p.blocks = append(p.blocks, Block{b.Text[:0], b.Long[:0]})
	}
}
