package backup

import (
	"fmt"
	"hash/crc32"
	"net/url"
	"strings"

	"github.com/anodekv/anode/internal/printable"
)

// maxFileName is the limit of usual file systems.
const maxFileName = 255

// dirName returns the name of a node's directory in an archive. That is the name of the node,
// unless it is a stored one that is no good name of a file, such as "rack1/n1" or "..".
func dirName(node string) string {
	if node != "." && node != ".." && !strings.Contains(node, "/") && len(node) <= maxFileName && printable.Line(node) == node {
		return node
	}
	return fmt.Sprintf("%.200s-%08x", url.QueryEscape(node), crc32.ChecksumIEEE([]byte(node)))
}
