//go:build mutants

package client_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

func TestScanMutants(t *testing.T) {
	mutant.Catch(t, "delete-reads-stale-pages", "a scenario of client", func() string { return deletesWithoutThePast(t) })
	mutant.Catch(t, "delete-believes-absence", "a scenario of client", func() string { return deletesAfterAStaleRead(t) })
	for _, name := range []string{"delete-follows-appender", "delete-lists-all"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return deletesBesideAppenders(t) })
	}
	for _, name := range []string{"second-page-is-consistent", "scan-forgets-reads", "scan-forgets-scans", "read-forgets-reads"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return missesAChangeBetweenSteps(t) })
	}
	mutant.Catch(t, "update-ends-with-scan", "a scenario of client", func() string { return misplacedValidation(t) })
}

func TestQueryMutants(t *testing.T) {
	for name := range queryScenarios {
		mutant.Catch(t, name, "a scenario of client", func() string { return playQuery(t, name) })
	}
	for _, name := range []string{"count-of-two-moments", "count-of-first-page"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return countsAtOnce(t) })
	}
	for _, name := range []string{"merge-passes-next-page", "reverse-merge-passes-next-page"} {
		mutant.Catch(t, name, "a scenario of client", func() string { return mergesUnevenShards(t) })
	}
}

func TestMutantsOfReadersAndWalks(t *testing.T) {
	for _, s := range slices.Concat(readerScenes, walkScenes, consistencyScenes) {
		for name := range strings.FieldsSeq(s.mutants) {
			mutant.Catch(t, name, "a scenario of client", func() string { return playScene(t, s.play) })
		}
	}
}

func TestMutantOfConfirmations(t *testing.T) {
	mutant.Catch(t, "ticks-without-followers", "a scenario of client", func() string { return trustsAnUnconfirmedRead(t) })
}
