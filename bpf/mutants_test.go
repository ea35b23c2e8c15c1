//go:build mutants && linux

package bpf

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/testutil/mutant"
)

// objectVariable names the object that the tests use in place of the committed one.
const objectVariable = "ANODE_BPF_OBJECT"

func init() {
	if path := os.Getenv(objectVariable); path != "" {
		object, err := os.ReadFile(path)
		if err != nil {
			panic(err)
		}
		_KernelBytes = object
	}
}

// Tests that notice. Each runs in a process of its own, with programs that are made from edited
// sources.
const (
	stores    = "TestNothingIsAcknowledgedThatIsNotStored"
	bursts    = "TestFenceInABurst"
	fences    = "TestFence"
	quorums   = "TestALostQuorumPacketLosesNothing"
	forgedAck = "TestStaleAndForgedAcknowledgements"
	forged    = "TestStaleAndForgedAccepts"
	twinned   = "TestSlowModelAndProgramsAgree"
	behind    = "TestNoDuplicateIsAnsweredBehindAFence"
	pins      = "TestPinnedEntriesOutliveTheirSlot"
	hostile6  = "TestSlowNothingHostileIsTaken/IPv6/xdp"

	reads           = "TestRulesOfReads"
	proposed        = "TestProposals"
	proposedInBurst = "TestProposalsInABurst"
)

// noticing names the test that must notice each mutant of testdata/mutants.txt.
var noticing = map[string]string{
	"c-claim-first":     stores,
	"c-log-overrun":     stores,
	"c-plain-store":     bursts,
	"c-global-scratch":  bursts,
	"log-dropped":       fences,
	"c-answer-lost":     fences,
	"c-unfenced":        fences,
	"c-any-label":       "TestLabelsKeepBootstrapsApart",
	"c-exactly-f":       "TestMoreThanAQuorumChooses",
	"c-no-limit":        twinned,
	"c-absolute-ops":    twinned,
	"c-stale-counts":    forgedAck,
	"c-unchecked-index": forgedAck,
	"c-any-incarnation": forgedAck,
	"c-reack-unread":    behind,
	"c-gap-taken":       forged,
	"c-unverified":      forged,
	"c-anywhere":        forged,
	"c-any-leader":      forged,
	"c-above-last":      quorums,
	"pins-unfenced":     pins,
	"c-cells-go-back":   quorums,

	"c-overflow-overrun": "TestLargeEntries",
	"c-first-piece-only": "TestGSOBatches",
	"c-unverified-train": "TestGSOBatches",

	"c-train-checksum":       "TestCopiesOfGSOBatchesHaveTheirPseudoHeader",
	"c-train-confirms-reads": "TestAGSOBatchOfOpZeroIsATest",
	"c-train-unanswered":     "TestAnUnansweredGSOBatchIsPassedUp",

	"c-silent-duplicate": "TestSilentEntries",
	"c-silent-cleared":   twinned,

	"c-half-address":  hostile6,
	"c-no-checksum":   hostile6,
	"c-pseudo-header": "TestVeth",

	"c-conflicts-recorded": proposed,
	"c-proposals-overrun":  proposed,
	"proposals-unfenced":   proposed,
	"c-proposals-raced":    proposedInBurst,
	"c-any-client":         twinned,

	"c-fenced-confirms": twinned,
	"c-any-question":    twinned,

	"take-loses-proposals": "TestAProcessEndsWhileItTakesCells",

	"c-both-forms":         "TestEncryptedProposals",
	"c-any-credential":     "TestEncryptedProposals",
	"c-zero-master":        "TestNoEncryptedProposalsWithoutANoteMaster",
	"c-unreadable-entries": "TestEncryptedEntriesNeedAReader",
	"c-clear-broadcast":    twinned,

	"c-read-any-user":       reads,
	"c-read-any-generation": reads,
	"c-read-overwritten":    reads,
	"c-read-unverified":     reads,
	"c-read-no-deadline":    reads,
	"c-read-no-lease":       reads,
	"c-read-unproved":       "TestNoReadIsAnsweredToAnotherAddress",
	"c-read-no-salt":        "TestAnswersToAReplayedReadDiffer",
	"c-read-unmasked":       "TestAnswersToAReplayedReadDiffer",
}

func TestMutants(t *testing.T) {
	loadKernelFor(t, Options{LogSlots: 1}) // or this machine cannot tell
	if _, err := exec.LookPath("clang"); err != nil {
		unavailable(t, err)
	}
	entries, err := mutant.ReadEdits(mutant.EditsFile)
	if err != nil {
		t.Fatal(err)
	}
	sound := compiled(t, nil)
	tried := map[string]bool{}
	for _, entry := range entries {
		m := entry.Mutants[0]
		test := noticing[m.Name]
		if !tried[test] {
			if how := noticedBy(t, test, sound, ""); how != "" {
				t.Fatalf("%s fails without a mutant: %s", test, how)
			}
			tried[test] = true
		}
		object := compiled(t, entry.Edits)
		mutant.Catch(t, m.Name, "bpf."+test, func() string { return noticedBy(t, test, object, m.Name) })
	}
}

// compiled makes the programs from edited sources, as go generate does, and returns the path of the
// object.
func compiled(t *testing.T, edits []mutant.Edit) (object string) {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "src"), os.DirFS("src")); err != nil {
		t.Fatal(err)
	}
	edited := map[string][]mutant.Edit{}
	for _, e := range edits {
		if filepath.Ext(e.File) != ".go" { // those are in this binary
			edited[e.File] = append(edited[e.File], e)
		}
	}
	for name, list := range edited {
		source, err := os.ReadFile(name)
		if err == nil {
			source, err = mutant.Apply(source, list...)
		}
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), source, 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	object = filepath.Join(dir, "kernel.o")
	args := append(flags(t), "-target", "bpfel", "-g", "-c", filepath.Join(dir, "src/anode.bpf.c"), "-o", object)
	if out, err := exec.CommandContext(t.Context(), "clang", args...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return object
}

// flags are those that go generate gives to the compiler.
func flags(t *testing.T) []string {
	source, err := os.ReadFile("generate.go")
	if err != nil {
		t.Fatal(err)
	}
	_, after, ok := strings.Cut(string(source), " kernel src/anode.bpf.c -- ")
	if !ok {
		t.Fatal("generate.go does not tell the compiler's flags")
	}
	line, _, _ := strings.Cut(after, "\n")
	return append(strings.Fields(line), "-Wno-error")
}

var firstFailure = regexp.MustCompile(`(?m)^ +\w+_test\.go:\d+: .*|^panic: .*`)

// noticedBy runs a test of this package in a process of its own, with the object and with a mistake
// of user space, if it is one, and returns what made it fail.
func noticedBy(t *testing.T, test, object, name string) string {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^"+test+"$", "-test.count=1", "-test.v", "-test.timeout", "100s")
	cmd.Env = append(os.Environ(), objectVariable+"="+object, mutant.Variable+"="+name, "ANODE_BPF_REQUIRED=1")
	out, err := cmd.CombinedOutput()
	switch {
	case bytes.Contains(out, []byte("--- FAIL: "+test)) || bytes.Contains(out, []byte("panic: ")):
		if how := firstFailure.Find(out); how != nil {
			return strings.TrimSpace(string(how))
		}
		return fmt.Sprintf("%s failed", test)
	case err != nil || !bytes.Contains(out, []byte("--- PASS: "+test)):
		t.Fatalf("%s did not run: %v\n%s", test, err, out)
	}
	return ""
}
