package sim

import "github.com/anodekv/anode/txn/twopc/coordinator"

const commitDelayed = "Commit that waited for a later request"

// besideReads bounds the reads of another caller during one commit.
const besideReads = 4

// readBeside is another caller of the same client, which reads while a transaction commits. Only
// then does the coordinator delay Commits.
func (a *attempt) readBeside(left int) {
	c, before := a.c, a.c.coord.Stats().Delayed
	token := c.await(func(coordinator.Completion) {
		c.s.c.situations[commitDelayed] += int(c.coord.Stats().Delayed - before)
		if c.attempt == a && left > 1 {
			a.readBeside(left - 1)
		}
	})
	c.calls().Read(c.now(), token, [][]byte{[]byte("beside")}, false)
}
