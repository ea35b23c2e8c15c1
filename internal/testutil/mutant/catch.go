package mutant

import (
	"errors"
	"fmt"
	"os"
	"testing"
	"time"
)

// tableVariable names the file to which Catch adds a line for each mutant that was caught.
const tableVariable = "ANODE_MUTANTS_TABLE"

// Catch switches a mutant on and fails the test if notices returns "". Otherwise notices returns
// what was wrong. by names the test or tool that must notice, for the table of `make mutants`.
func Catch(t testing.TB, name, by string, notices func() (how string)) {
	t.Helper()
	if !edited {
		t.Fatalf("%s is not in this build: run make mutants, or bash .ci/mutants go ./this/package", name)
	}
	defer Set("")
	Set(name)
	began := time.Now()
	how := notices()
	took := time.Since(began).Round(time.Millisecond)
	if how == "" {
		t.Errorf("%s: %s does not notice this mutant", name, by)
		return
	}
	t.Logf("%s: caught by %s in %v: %.300s", name, by, took, how)
	if path := os.Getenv(tableVariable); path != "" {
		if err := note(path, fmt.Sprintf("%s\t%s\t%v\t%s\n", name, by, took, foundBySeed.FindString(how))); err != nil {
			t.Errorf("note it: %v", err)
		}
	}
}

// note appends a line in one write, so that lines of several processes do not mix.
func note(path, line string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteString(line)
	return errors.Join(err, f.Close())
}

// Complaint returns the message of the panic that ends a run, or "".
func Complaint(run func()) (why string) {
	defer func() {
		if p := recover(); p != nil {
			why = fmt.Sprint(p)
		}
	}()
	run()
	return ""
}
