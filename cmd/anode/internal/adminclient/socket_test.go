package adminclient

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/anodekv/anode/internal/adminsock"
)

// misdirected lets a port name several paths as its socket, and looks where a command would go.
func misdirected(ctx context.Context, dir string) string {
	for path, follows := range map[string]bool{filepath.Join(dir, "admin.sock"): true, filepath.Join(dir, "other.sock"): false, "./admin.sock": false, "": false} {
		port := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set(adminsock.PathHeader, url.PathEscape(path))
			w.Header().Set(adminsock.InstanceHeader, "some")
			w.WriteHeader(http.StatusForbidden)
		}))
		to, err := New(port.Listener.Addr().String()).commandTaker(ctx, "/commit")
		port.Close()
		if err != nil || follows != (to.Addr == path && to.instance == "some") {
			return fmt.Sprintf("%q: %+v, %v", path, to, err)
		}
	}
	return ""
}

func TestCommandsGoOnlyToASocketOfANode(t *testing.T) {
	if how := misdirected(t.Context(), t.TempDir()); how != "" {
		t.Error(how)
	}
	at := func(ip string) net.Addr { return &net.TCPAddr{IP: net.ParseIP(ip)} }
	if !sameMachine(at("10.0.0.1"), at("10.0.0.1")) || !sameMachine(at("127.0.0.1"), at("127.0.0.2")) || sameMachine(at("10.0.0.1"), at("10.0.0.2")) {
		t.Error("the port of another machine is believed, or one of this machine is not")
	}
	err := New(filepath.Join(t.TempDir(), "admin.sock")).SetCommit(t.Context(), "log")
	if err == nil || !strings.Contains(err.Error(), "admin.sock: no such file or directory\nHint: ") {
		t.Error(err)
	}
}
