package backupage

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

const day = 24 * time.Hour

// backUp records a backup that ends now, and returns that time.
func backUp(t *testing.T, dataDir, directory string) time.Time {
	t.Helper()
	if err := Write(dataDir, Once, directory, time.Now()); err != nil {
		t.Fatal(err)
	}
	return time.Now()
}

// wrongSlowest plays backups of one node into several directories, beside a frequent one.
func wrongSlowest(t *testing.T) (wrong string) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		after := func(pause time.Duration, want time.Time, which string) {
			time.Sleep(pause)
			backUp(t, dir, "/hourly")
			if got := Slowest(dir)[Once]; !got.Equal(want) && wrong == "" {
				wrong = fmt.Sprintf("the node waits for %v, and not for the %s backup at %v", got, which, want)
			}
		}
		after(23*time.Hour, backUp(t, dir, "/weekly"), "first weekly")
		after(6*day, time.Now().Add(6*day), "hourly") // a directory may be used only once
		backUp(t, dir, "/weekly")
		time.Sleep(time.Minute)
		after(7*day, backUp(t, dir, "/weekly"), "weekly")
		after(8*day, time.Now().Add(8*day), "remaining")
	})
	return wrong
}

func TestANodeWaitsForItsSlowestBackup(t *testing.T) {
	if wrong := wrongSlowest(t); wrong != "" {
		t.Error(wrong)
	}
}

func TestBackupsEndWithTheFileOfTheirMode(t *testing.T) {
	dir := t.TempDir()
	backUp(t, dir, "/daily")
	if err := os.Remove(Once.path(dir)); err != nil {
		t.Fatal(err)
	}
	if times := Slowest(dir); len(times) > 0 {
		t.Error("the node waits for", times)
	}
}

func TestOldDirectoriesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		backUp(t, dir, "/first")
		time.Sleep(forgetAfter)
		backUp(t, dir, "/second")
		time.Sleep(day)
		backUp(t, dir, "/third")
		if all := destinations(dir, Once); len(all) != 2 {
			t.Error("the node knows", all)
		}
	})
}

func TestEachDirectoryHasAnAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		follow := func(directory string) {
			if err := Write(dir, Follow, directory, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		want := func(ages map[Backup]time.Duration) {
			t.Helper()
			got := map[Backup]time.Duration{}
			for b, last := range ByDirectory(dir) {
				got[b] = time.Since(last)
			}
			if !maps.Equal(got, ages) {
				t.Errorf("the ages are %v, want %v", got, ages)
			}
		}
		backUp(t, dir, "/daily")
		time.Sleep(day)
		backUp(t, dir, "/daily")
		backUp(t, dir, "/by-hand")
		follow("/killed")
		time.Sleep(5 * day)
		backUp(t, dir, "/hourly")
		follow("/alive")
		want(map[Backup]time.Duration{{Once, "/daily"}: 5 * day, {Once, "/hourly"}: 0, {Follow, "/killed"}: 5 * day, {Follow, "/alive"}: 0})

		if err := errors.Join(os.Remove(Once.path(dir)), os.Remove(Follow.path(dir))); err != nil {
			t.Fatal(err)
		}
		follow("/alive")
		want(map[Backup]time.Duration{{Follow, "/alive"}: 0})
	})
}
