package coderules

import (
	"bytes"
	"errors"
	"go/ast"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// maxDensity is the limit for each kind of dense line, in 1,000 lines. It leaves enough for swaps, true pairs and plain
// lists of alternatives: pebble, etcd and restic have up to 2.2.
const maxDensity = 3

// density counts the lines that save space at the cost of the reader.
type density struct{ lines, parallelAssignments, longConditions int }

func (d *density) add(t *testing.T, name string, text []byte) {
	for node := range ast.Preorder(parse(t, name, text)) {
		if assignment, ok := node.(*ast.AssignStmt); ok && len(assignment.Rhs) > 1 {
			d.parallelAssignments++
		}
	}
	for line := range bytes.Lines(text) {
		d.lines++
		if bytes.Count(line, []byte("&&"))+bytes.Count(line, []byte("||")) >= 2 {
			d.longConditions++
		}
	}
}

// TestDensity judges each top folder of the product by itself, so that a large folder cannot hide a dense one.
func TestDensity(t *testing.T) {
	for _, folder := range []string{"backup", "cmd", "datanode", "internal", "om", "s3g", "standalone"} {
		list, err := exec.CommandContext(t.Context(), "git", "-C", "../..", "ls-files", "--",
			folder+"/*.go").Output()
		if err != nil {
			t.Fatal(err)
		}
		var d density
		for name := range strings.FieldsSeq(string(list)) {
			if strings.HasSuffix(name, "_test.go") || strings.HasPrefix(name, "internal/testenv/") {
				continue
			}
			text, err := os.ReadFile(filepath.Join("../..", name))
			if errors.Is(err, fs.ErrNotExist) { // deleted, and not yet committed
				continue
			} else if err != nil {
				t.Fatal(err)
			}
			d.add(t, name, text)
		}
		limit := maxDensity * d.lines / 1000
		if d.parallelAssignments >= limit {
			t.Errorf("%s has %d assignments like a, b = x, y, want fewer than %d: write one in a line",
				folder, d.parallelAssignments, limit)
		}
		if d.longConditions >= limit {
			t.Errorf("%s has %d lines with several && or ||, want fewer than %d: give the parts names",
				folder, d.longConditions, limit)
		}
	}
}

func TestDenseLinesAreCounted(t *testing.T) {
	var got density
	got.add(t, "", []byte(`package p; func f() {
		a, b := 1, 2
		a, err = g()
		c = a && b
		c = (a && b) || c }`))
	if want := (density{lines: 5, parallelAssignments: 1, longConditions: 1}); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
