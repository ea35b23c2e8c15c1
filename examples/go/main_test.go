package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/anodekv/anode/client"
	"github.com/anodekv/anode/shard/local"
)

func Example() {
	ctx := context.Background()
	cluster, err := local.Start(ctx, local.Config{Nodes: 1, Shards: 2, Open: true})
	if err != nil {
		log.Panic(err)
	}
	defer cluster.Stop()
	if err := run(cluster.Servers()...); err != nil {
		fmt.Println(err)
	}

	// The examples of docs/modelling.md and of the help add to the same accounts.
	db, err := client.Open(ctx, client.Config{Servers: cluster.Servers()})
	if err != nil {
		log.Panic(err)
	}
	defer db.Close()
	fmt.Println(db.Add(ctx, "bob", 100))
	// Output:
	// alice 400 bob 100
	// 200 <nil>
}

// Each paragraph of Go in the README is a part of this program, which the example above runs. Only
// the address of the cluster differs.
func TestReadmeQuotesTheProgram(t *testing.T) {
	readme, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("main.go")
	if err != nil {
		t.Fatal(err)
	}
	words := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	program := words(strings.Replace(string(source), "Servers: servers", `Servers: []string{"127.0.0.1:7000"}`, 1))

	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(string(readme), -1)
	if len(blocks) == 0 {
		t.Fatal("the README has no Go code")
	}
	for _, block := range blocks {
		for paragraph := range strings.SplitSeq(block[1], "\n\n") {
			if !strings.Contains(program, words(paragraph)) {
				t.Errorf("main.go lacks this code of the README:\n%s", paragraph)
			}
		}
	}
}
