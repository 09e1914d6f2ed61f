package coderules

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestDestructiveAdviceNamesTheLoss reads the messages of the servers: their problems, and their refusals to start. A
// message that advises destroying data must say what is lost, unless the store has checked that another copy exists.
func TestDestructiveAdviceNamesTheLoss(t *testing.T) {
	destroys := regexp.MustCompile(`(?i)\b(empty (its|their|these|the) |wipe |rm -rf|(and|or|a) purge|purge-history|` +
		`start [^.]*with an empty directory|delete (them$|(the )?snapshots)|` +
		`delete (the|that|this|these) (sub)?(folder|director|store))`)
	namesLoss := regexp.MustCompile(`(?i)\b(destroys|erases|(is|are)( then)? lost|keep the old)`)
	hasCheckedCopy := map[string]string{
		"Then delete these directories":        "om sets its state aside only after it has found a leader with all changes",
		"check it, then delete them":           "likewise",
		"this metadata server on another disk": "the old directory stays on its disk",
		"Not removed: see the status":          "the conversion has verified its copy, and the note lists what it left out",
	}

	files := token.NewFileSet()
	servers := []string{"om/*.go", "datanode/*.go", "standalone/*.go", "backup/*.go", "internal/problems/*.go",
		"cmd/ozone/internal/server/*.go", ":!*_test.go"}
	checked := 0
	for _, nodes := range nodesOfFilesWith(t, files, "package", servers...) {
		var end token.Pos // of the last message, whose parts follow it among the nodes
		for _, n := range nodes {
			message := joinedLiterals(n)
			if !destroys.MatchString(message) || n.Pos() < end {
				continue
			}
			end = n.End()
			checked++
			isSafe := namesLoss.MatchString(message)
			for part := range hasCheckedCopy {
				isSafe = isSafe || strings.Contains(message, part)
			}
			if !isSafe {
				t.Errorf("%s: say what is lost: %q", files.Position(n.Pos()), message)
			}
		}
	}
	if checked < 20 {
		t.Errorf("found only %d such messages, want at least 20", checked)
	}
}

// joinedLiterals returns the text of a string literal, or of those in a concatenation or in advice with its commands.
func joinedLiterals(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(n.Value) // a number has no text
		return text
	case *ast.BinaryExpr:
		return joinedLiterals(n.X) + joinedLiterals(n.Y)
	case *ast.CallExpr:
		switch strings.TrimPrefix(types.ExprString(n.Fun), "problems.") {
		case "Say", "Command":
			var text strings.Builder
			for _, arg := range n.Args {
				text.WriteString(joinedLiterals(arg))
			}
			return text.String()
		}
		if method, ok := n.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "WithFlags" {
			return joinedLiterals(method.X)
		}
	}
	return ""
}
