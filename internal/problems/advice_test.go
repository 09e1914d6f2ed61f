package problems

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestCatalogueDeclaresEveryCommand(t *testing.T) {
	inSentence := regexp.MustCompile(`\bozone( [\w/-]+)+(\.\.\.)?`)
	for _, e := range Catalogue() {
		for _, oneServer := range []bool{false, true} {
			p := Found{Kind: e.Kind, OneServer: oneServer}.Problem()
			if want := inSentence.FindAllString(p.Action, -1); !slices.Equal(p.Commands, want) {
				t.Errorf("%s: got the commands %q, want %q", e.Kind, p.Commands, want)
			}
		}
	}
}

func TestCommandsKeepTheirOrderAndArguments(t *testing.T) {
	found := Found{Kind: ReadOnly, Arguments: []string{"/mnt/a.1", "/b"}, AdviceAfter: Command("ozone last")}
	found.AdviceBefore.Add("Run %q. ", Command("ozone first", "/s3v/b").WithFlags("--deleted"))
	found.AdviceBefore.Add("The folder %s is lost.", `"ozone smuggled"`)
	want := []string{"ozone first /s3v/b --deleted", "ozone admin disk recover /mnt/a.1 /b", "ozone last"}
	if got := found.Problem().Commands; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestCommandWithHostileNameIsOnlyText(t *testing.T) {
	for _, name := range []string{
		"a;reboot", "$(reboot)", "`reboot`", "a\nreboot", "a b", "--all", "a|b", "a&", ">a", "*", "~", "'", `"`, `\`,
		"!!", "a\u202e", "\x1b[A", "", "; ozone admin disk recover",
	} {
		before := Command("ozone undo", name).WithFlags("--yes")
		p := Found{Kind: ReadOnly, AdviceBefore: before, Arguments: []string{"/a", name, "/b"}}.Problem()
		if len(p.Commands) > 0 {
			t.Errorf("%q: got the commands %q, want none", name, p.Commands)
		}
		if want := "run: ozone admin disk recover /a " + name + " /b"; !strings.HasSuffix(p.Action, want) {
			t.Errorf("got %q, want it to end with %q", p.Action, want)
		}
	}
}
