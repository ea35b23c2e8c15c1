package torture

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/anodekv/anode/bench/netns"
	"github.com/anodekv/anode/internal/wait"
)

// backups runs `anode backup --follow` beside each node, all into one directory. The methods of nil
// do nothing.
type backups struct {
	lab *netns.Lab
	dir string

	mu      sync.Mutex
	running map[int]func() // stops the backup of a node
}

// start starts the backup of a node, unless it runs. Like a service, it is restarted when it ends.
func (b *backups) start(node int) {
	if b == nil {
		return
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.running[node] != nil {
		return
	}
	ctx, cancel := context.WithCancel(context.Background())
	var ended sync.WaitGroup
	b.running[node] = func() { cancel(); ended.Wait() }
	ended.Go(func() {
		for ; ctx.Err() == nil; wait.Sleep(ctx, 200*time.Millisecond) {
			cmd := b.lab.Operator(ctx, "backup", "--follow", "--config", b.lab.ConfigFile(node), b.dir)
			cmd.Env = append(cmd.Env, "ANODE_SERVERS=") // it has to find the cluster by itself
			began := time.Now()
			out, err := cmd.CombinedOutput()
			log := fmt.Sprintf("%s-n%d-%s.log", b.dir, node, began.Format("150405.000"))
			_ = os.WriteFile(log, fmt.Appendln(out, err), 0o600) // only explains a failure
		}
	})
}

// stop kills the backup of a node.
func (b *backups) stop(node int) {
	if b == nil {
		return
	}
	b.mu.Lock()
	stop := b.running[node]
	delete(b.running, node)
	b.mu.Unlock()
	if stop != nil {
		stop()
	}
}
