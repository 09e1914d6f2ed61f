package compromise

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/s3g/iam"
)

// "a>b" renames the user a to b, and a name alone is a user who keeps that name.
func TestOrderOfRenamings(t *testing.T) {
	shorten := strings.NewReplacer("aws iam update-user --user-name=", "", " --new-user-name=", ">")
	for users, want := range map[string]string{
		"a>b b>c":            "b>c a>b",
		"a>b B>c":            "B>c a>b",
		"A>a":                "A>a",
		"a>b b>c c":          "",
		"a>c b>c":            "a>c",
		"a>b b>a":            "a>renaming-a b>a renaming-a>b",
		"a>b b>a renaming-a": "a>renaming-a_ b>a renaming-a_>b",
		"a>b b>c c>a":        "a>renaming-a c>a b>c renaming-a>b",
	} {
		names := nameHolders{}
		var pending []renaming
		for word := range strings.FieldsSeq(users) {
			name, earlier, isRenamed := strings.Cut(word, ">")
			user := entity{stableID: name, Kind: iam.User, Name: name}
			names.add(user)
			if isRenamed {
				pending = append(pending, renaming{entity: user, earlier: earlier})
			}
		}
		var commands []string
		for _, found := range orderRenamings(pending, names) {
			commands = append(commands, found.Commands...)
		}
		if got := shorten.Replace(strings.Join(commands, " ")); got != want {
			t.Errorf("%s: got %q, want %q", users, got, want)
		}
	}
}
