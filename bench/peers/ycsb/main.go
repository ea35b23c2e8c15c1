// Ycsb runs the workload files of YCSB on an anode cluster. It has the generators, the keys and the
// output of go-ycsb, so that its results can be compared with go-ycsb's results for other stores:
//
//	ANODE_SERVERS=127.0.0.1:7000 go run ./ycsb -P workloadb -p threadcount=64
//
// ANODE_KEY_FILE names the key file of a cluster with keys. The properties and their defaults are
// the same as in YCSB. Without a file it runs workload A with 10,000 records and 64 threads.
// Get workload files from YCSB. With a file, recordcount must be set. A property that the program
// cannot honour is refused by name, and one that only changes YCSB's output mostly causes a
// warning. maxexecutiontime limits the measured run, and not the loading of the records.
//
// By default a record is one value, and an update of a field is a transaction. With -layout fields,
// each field is a key, and an update writes without reading.
//
// The program exits with 1 if the loading fails, if all operations of one kind fail, or if
// dataintegrity finds a wrong value. To replay the operations of a run, pass the seed that it has
// printed, as in -p seed=4711.
//
// # A fair comparison
//
//   - A record must stay whole. go-ycsb's binding for etcd replaces all ten fields by the updated
//     one. Its binding for Redis keeps a record in a hash by default. With redis.datatype=string it
//     reads and writes without a transaction, so it can lose updates.
//   - The distribution must be the same. YCSB's workload A is zipfian, and go-ycsb's file workloada
//     is uniform.
//   - Reads must find their records. With zipfian keys and inserts, go-ycsb also asks for records
//     that do not exist yet, which can be most of its reads. YCSB and this program draw again.
//   - The stores must have as many replicas, wait for their disks alike, and read linearizably.
//   - The numbers of threads, connections and records must be the same.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/anodekv/anode/client"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "ycsb:", err)
		os.Exit(1)
	}
}

// parseArguments reads the command line, and the files that it names.
func parseArguments(args []string, warnings io.Writer) (*plan, error) {
	p, single, flags := new(plan), map[string]string{}, flag.NewFlagSet("ycsb", flag.ExitOnError)
	var files []string
	flags.StringVar(&p.layout, "layout", "record",
		"`name` of the layout: record keeps a record in one value, fields has a key for each field")
	flags.BoolVar(&p.loads, "load", true, "insert the records first")
	flags.Func("P", "`file` with properties, such as YCSB's workloada", func(name string) error {
		files = append(files, name)
		return nil
	})
	flags.Func("p", "a property, as `name=value`; it wins over all files", func(s string) error {
		name, value, ok := strings.Cut(s, "=")
		if !ok {
			return errors.New("must be name=value")
		}
		single[strings.TrimSpace(name)] = value
		return nil
	})
	_ = flags.Parse(args) // it exits after an error
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("%q is no flag: \"ycsb -P FILE\" loads and runs, and with -load=false it only runs", flags.Arg(0))
	}
	s, err := readSettings(files, single)
	if err != nil {
		return nil, err
	}
	p.configure(s)
	return p, s.check(warnings)
}

func run(ctx context.Context) error {
	p, err := parseArguments(os.Args[1:], os.Stderr)
	if err != nil {
		return err
	}
	cfg, err := client.ConfigFromEnv()
	if err != nil {
		return err
	}
	c, err := client.Open(ctx, cfg)
	if err != nil {
		return err
	}
	defer c.Close()
	db, err := newDB(c, p.layout)
	if err != nil {
		return err
	}
	fmt.Printf("layout %s, %d shards, %d threads that share a connection, %d records, distribution %s, seed %d\n",
		p.layout, c.Shards(), p.threads, p.records, p.distribution, p.seed)
	if p.operations == 0 && p.limit == 0 {
		fmt.Fprintln(os.Stderr, "warning: without operationcount and maxexecutiontime, the run lasts until it is interrupted")
	}
	return p.execute(ctx, db, os.Stdout)
}
