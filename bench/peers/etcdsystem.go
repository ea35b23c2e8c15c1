package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"

	"github.com/anodekv/anode/bench/launch"
	"github.com/anodekv/anode/bench/runner"
	"github.com/anodekv/anode/bench/workload"
)

// etcdSystem is etcd with its default settings, in three processes of this program. All clients of
// the load share one client of etcd, which is connected to the leader. Followers would forward the
// requests.
type etcdSystem struct {
	launch.Group
	parent string // where the system creates its directory
	// tls encrypts between the nodes and for clients, with certificates that etcd makes itself.
	tls    bool
	client *clientv3.Client
}

func newEtcdSystem(parent string) *etcdSystem { return &etcdSystem{parent: parent} }

func (s *etcdSystem) Name() string {
	if s.tls {
		return "etcd-tls"
	}
	return "etcd"
}

func (s *etcdSystem) Start(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if err := s.MakeDir(s.parent, "etcd-peers-"); err != nil {
		return err
	}
	urls, err := freeAddrs(2 * nodes)
	if err != nil {
		return err
	}
	scheme, config := "http://", clientv3.Config{}
	if s.tls {
		scheme, config.TLS = "https://", &tls.Config{InsecureSkipVerify: true} // #nosec G402: our own processes on loopback
	}
	for i, addr := range urls {
		urls[i] = scheme + addr
	}
	if err := s.startNodes(ctx, urls[:nodes], urls[nodes:]); err != nil {
		return err
	}
	config.Endpoints = urls[nodes:]
	if s.client, err = clientv3.New(config); err != nil {
		return err
	}
	for _, url := range urls[nodes:] {
		status, err := s.client.Status(ctx, url)
		if err != nil {
			return fmt.Errorf("ask etcd for its leader: %w", err)
		}
		if status.Leader == status.Header.MemberId {
			s.client.SetEndpoints(url)
			return nil
		}
	}
	return errors.New("etcd has no leader")
}

// startNodes starts the processes, each with a configuration file of etcd, and waits until they
// serve.
func (s *etcdSystem) startNodes(ctx context.Context, peers, clients []string) error {
	self, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find this program: %w", err)
	}
	var cluster []string
	for i, url := range peers {
		cluster = append(cluster, fmt.Sprintf("n%d=%s", i, url))
	}
	for i := range peers {
		name := fmt.Sprintf("n%d", i)
		config := fmt.Sprintf("name: %s\ndata-dir: %s\nlog-level: error\ninitial-cluster: %s\n"+
			"listen-peer-urls: %s\ninitial-advertise-peer-urls: %[4]s\nlisten-client-urls: %s\nadvertise-client-urls: %[5]s\n",
			name, filepath.Join(s.Dir, name), strings.Join(cluster, ","), peers[i], clients[i])
		if s.tls {
			config += "client-transport-security: {auto-tls: true}\npeer-transport-security: {auto-tls: true}\n"
		}
		if err := s.SpawnWith(config, "etcd node "+name, self, "etcd-node"); err != nil {
			return err
		}
	}
	for _, p := range s.Processes {
		if _, err := p.Hear(ctx, "ready"); err != nil {
			return err
		}
	}
	return nil
}

func (s *etcdSystem) Client(context.Context) (client, error) {
	return client{Store: etcdClient{s.client}}, nil
}

func (s *etcdSystem) Stop() {
	if s.client != nil {
		_ = s.client.Close()
	}
	s.Remove()
}

// etcdNodeCommand runs one server. It prints "ready" when it serves, and ends when its standard
// input is closed.
func etcdNodeCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "etcd-node CONFIG-FILE",
		Short:  "One server of the etcd system, started by the others of these commands",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			config, err := embed.ConfigFromFile(args[0])
			if err != nil {
				return err
			}
			node, err := embed.StartEtcd(config)
			if err != nil {
				return fmt.Errorf("start etcd: %w", err)
			}
			select {
			case <-node.Server.ReadyNotify():
			case err := <-node.Err():
				return err
			}
			fmt.Fprintln(cmd.OutOrStdout(), "ready")
			_, err = io.Copy(io.Discard, os.Stdin) // until the parent process closes it
			return err
		},
	}
}

// etcdClient executes the operations of a workload. A transaction reads all keys in one request,
// and its commit compares their revisions. So its reads need not be linearizable.
type etcdClient struct{ db *clientv3.Client }

func (c etcdClient) Do(ctx context.Context, op *workload.Op) runner.Outcome {
	return execute(ctx, op, c.attempt)
}

func (c etcdClient) attempt(ctx context.Context, op *workload.Op) (done bool, missing int, err error) {
	if len(op.Reads) == 0 && len(op.Writes) == 1 {
		_, err = c.db.Put(ctx, op.Writes[0], string(op.Value))
		return true, 0, err
	}
	var options []clientv3.OpOption
	if len(op.Writes) > 0 {
		options = append(options, clientv3.WithSerializable())
	}
	answers, err := c.read(ctx, op.Reads, options)
	if err != nil {
		return false, 0, err
	}
	var unchanged []clientv3.Cmp
	var last []byte
	for i, a := range answers {
		var revision int64
		if len(a.Kvs) == 0 {
			missing++
		} else {
			revision, last = a.Kvs[0].ModRevision, a.Kvs[0].Value
		}
		unchanged = append(unchanged, clientv3.Compare(clientv3.ModRevision(op.Reads[i]), "=", revision))
	}
	if len(op.Writes) == 0 {
		return true, missing, nil
	}
	var puts []clientv3.Op
	for _, key := range op.Writes {
		puts = append(puts, clientv3.OpPut(key, string(newValue(op, last))))
	}
	r, err := c.db.Txn(ctx).If(unchanged...).Then(puts...).Commit()
	return err == nil && r.Succeeded, missing, err
}

// read reads keys at one revision.
func (c etcdClient) read(ctx context.Context, keys []string, options []clientv3.OpOption) (answers []*clientv3.GetResponse, err error) {
	if len(keys) == 1 {
		r, err := c.db.Get(ctx, keys[0], options...)
		return append(answers, r), err
	}
	var gets []clientv3.Op
	for _, key := range keys {
		gets = append(gets, clientv3.OpGet(key, options...))
	}
	r, err := c.db.Txn(ctx).Then(gets...).Commit()
	if err != nil {
		return nil, err
	}
	for _, a := range r.Responses {
		answers = append(answers, (*clientv3.GetResponse)(a.GetResponseRange()))
	}
	return answers, nil
}
