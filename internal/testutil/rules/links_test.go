package rules

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading  = regexp.MustCompile(`(?m)^#+ (.*)$`)
	noAnchor = regexp.MustCompile("[^a-z0-9 _-]")
	codeSpan = regexp.MustCompile("`([^`\n]+)`")
	filePath = regexp.MustCompile(`^(?:[a-zA-Z0-9_.-]+/)+[a-zA-Z0-9_.-]*$`)
	pagePath = regexp.MustCompile(`(docs/[a-z/-]+\.md)(?:#([a-z0-9-]+))?`)
	fenced   = regexp.MustCompile("(?ms)^ *```.*?^ *```$")
)

// documents returns the Markdown files of the project, by path.
func documents(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	for _, pattern := range []string{"*.md", "docs/*.md", "docs/*/*.md"} {
		names, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			all[name] = string(text)
		}
	}
	if len(all) < 10 {
		t.Fatalf("there are only %d documents", len(all))
	}
	return all
}

// pages returns the documents without their code blocks.
func pages(t *testing.T) map[string]string {
	t.Helper()
	all := documents(t)
	for name, text := range all {
		all[name] = fenced.ReplaceAllString(text, "")
	}
	return all
}

// anchors returns the anchors that GitHub makes of the headings of a page.
func anchors(text string) map[string]bool {
	all := map[string]bool{}
	for _, m := range heading.FindAllStringSubmatch(text, -1) {
		all[strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-")] = true
	}
	return all
}

// Links between documents lead to a file, and to a heading if they name one.
func TestLinks(t *testing.T) {
	all := pages(t)
	for name, text := range all {
		for _, m := range link.FindAllStringSubmatch(text, -1) {
			file, anchor, _ := strings.Cut(m[1], "#")
			if strings.Contains(file, ":") {
				continue // on the web
			}
			to := name
			if file != "" {
				to = filepath.Join(filepath.Dir(name), file)
			}
			if _, err := os.Stat(to); err != nil {
				t.Errorf("%s links to %s: %v", name, m[1], err)
			} else if anchor != "" && !anchors(all[to])[anchor] {
				t.Errorf("%s links to %s, and that page has no such heading", name, m[1])
			}
		}
	}
}

// The index of the documentation leads to every page.
func TestIndexIsComplete(t *testing.T) {
	all, index := pages(t), filepath.Join(root, "docs", "README.md")
	for _, m := range link.FindAllStringSubmatch(all[index], -1) {
		delete(all, filepath.Join(filepath.Dir(index), m[1]))
	}
	delete(all, index)
	for name := range all {
		t.Errorf("%s does not link to %s", index, name)
	}
}

// Pages and headings that comments, help texts and the files for deployment name exist.
func TestNamedPages(t *testing.T) {
	all, sources := pages(t), goFiles(t)
	for _, pattern := range []string{"*.yml", "deploy/*.*", ".ci/*"} {
		names, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(names) == 0 {
			t.Fatalf("%s: %v, %d files", pattern, err, len(names))
		}
		sources = append(sources, names...)
	}
	for _, name := range sources {
		if info, err := os.Stat(name); err == nil && info.IsDir() {
			continue
		}
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range pagePath.FindAllStringSubmatch(string(source), -1) {
			if text, ok := all[filepath.Join(root, m[1])]; !ok || m[2] != "" && !anchors(text)[m[2]] {
				t.Errorf("%s names %s, which does not exist", name, m[0])
			}
		}
	}
}

// Files and directories of the source that documents name exist. Others, such as /etc/anode/keys,
// are absolute or begin with a directory that the source does not have.
func TestNamedFiles(t *testing.T) {
	seen := 0
	for name, text := range pages(t) {
		for _, m := range codeSpan.FindAllStringSubmatch(text, -1) {
			top, _, _ := strings.Cut(m[1], "/")
			if _, err := os.Stat(filepath.Join(root, top)); err != nil || !filePath.MatchString(m[1]) || top == "bin" {
				continue
			}
			seen++
			if _, err := os.Stat(filepath.Join(root, strings.TrimSuffix(m[1], "..."))); err != nil {
				t.Errorf("%s names %s: %v", name, m[1], err)
			}
		}
	}
	if seen < 40 {
		t.Errorf("documents name only %d files", seen)
	}
}
