package coderules

import (
	"go/ast"
	"go/token"
	"go/types"
	"os"
	"strings"
	"testing"
)

// TestUsersTextHasOneReader rejects the calls with which a command would read a file, standard input or a value in a
// way of its own, unless a list says why the function may.
func TestUsersTextHasOneReader(t *testing.T) {
	const list = "testdata/other_readers.txt"
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	isUsed := map[string]bool{}
	for entry := range strings.Lines(string(text)) {
		if entry = strings.TrimSpace(entry); entry != "" && entry[0] != '#' {
			isUsed[entry] = false
		}
	}
	files := token.NewFileSet()
	// The shell and the tools of the image pass bytes on, like their models.
	readers := []string{"cmd/*.go", "internal/conf/*.go", "internal/security/*.go", "om/events/*.go", "om/fleet/*.go",
		"s3g/encryption/*.go", "s3g/frontend/*.go", "s3g/migrate/s3import/*.go",
		":!*_test.go", ":!cmd/ozone/internal/minio/image", ":!cmd/ozone/compattest"}
	for folder, nodes := range nodesOfFilesWith(t, files, "import", readers...) {
		for _, n := range nodes {
			function, ok := n.(*ast.FuncDecl)
			if !ok {
				continue
			}
			name := folder + " " + function.Name.Name
			for node := range ast.Preorder(function) {
				instead := readerInsteadOf(node)
				if instead == "" {
					continue
				}
				if _, isListed := isUsed[name]; !isListed {
					t.Errorf("%s: %q must use %s, or be explained in %s", files.Position(node.Pos()), name, instead, list)
				}
				isUsed[name] = true
			}
		}
	}
	for name, used := range isUsed {
		if !used {
			t.Errorf("remove %q from %s", name, list)
		}
	}
}

// readerInsteadOf returns the common reader that replaces the function which a node names, or "".
func readerInsteadOf(node ast.Node) string {
	selector, ok := node.(*ast.SelectorExpr)
	if !ok {
		return ""
	}
	if strings.HasPrefix(selector.Sel.Name, "StringSlice") {
		return "a repeated flag, which keeps commas and quotes"
	}
	if selector.Sel.Name == "DurationVar" || selector.Sel.Name == "DurationVarP" {
		return "conf.ParseDuration"
	}
	return map[string]string{
		"os.ReadFile":          "usertext.ReadFile",
		"os.Open":              "usertext.ReadFile",
		"tls.LoadX509KeyPair":  "usertext.ReadFile and tls.X509KeyPair",
		"io.ReadAll":           "usertext.ReadFile",
		"bufio.NewReader":      "usertext.NewReader",
		"bufio.NewScanner":     "usertext.NewReader",
		"fmt.Fscanln":          "usertext.NewReader",
		"term.ReadPassword":    "usertext.ReadSecrets",
		"strconv.ParseBool":    "usertext.ParseBool",
		"time.ParseDuration":   "conf.ParseDuration",
		"time.Parse":           "typedtime.Parse",
		"time.ParseInLocation": "typedtime.Parse",
	}[types.ExprString(selector)]
}
