package opendir

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// As after `cd /root/x; sudo -u anode anode serve`.
func TestARelativePathBelowAClosedDirectory(t *testing.T) {
	closed := filepath.Join(t.TempDir(), "closed")
	work := filepath.Join(closed, "work")
	must(t, os.MkdirAll(work, 0o700), os.Chmod(work, 0o777))
	t.Chdir(work)
	must(t, os.Chmod(closed, 0))
	defer func() { must(t, os.Chmod(closed, 0o700)) }()
	if os.Geteuid() == 0 { // root may search everything
		const nobody = 65534
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		must(t, unix.Setfsuid(nobody))
		defer func() { must(t, unix.Setfsuid(0)) }()
	}
	d := opened(t, "data")
	if !filepath.IsAbs(d.Path()) {
		t.Errorf("messages name %s", d.Path())
	}
	must(t, os.Remove("data"))
	if err := d.Check(); !errors.Is(err, ErrRemoved) {
		t.Fatal(err)
	}
	must(t, d.Recreate(false), d.Check())
}

// ".." is the parent of the working directory, and not that of a link to it.
func TestARelativePathBehindALink(t *testing.T) {
	top, err := filepath.EvalSymlinks(t.TempDir())
	must(t, err)
	work, link := filepath.Join(top, "real/work"), filepath.Join(top, "link")
	must(t, os.MkdirAll(work, 0o700), os.Symlink(work, link))
	t.Chdir(link)
	if got, want := opened(t, "../data").Path(), filepath.Join(top, "real/data"); got != want {
		t.Errorf("opened %s, want %s", got, want)
	}
}
