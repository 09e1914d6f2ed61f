package cli

import (
	"fmt"
	"strings"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// Confirm asks for confirmation before what is deleted. It returns an error unless the answer
// is "yes", so that a script without input does not mistake the deletion for done.
func Confirm(s *Session, what string) error {
	fmt.Fprintf(s.Out, "This deletes %s, and there is no way back.\n", what)
	return confirmed(s)
}

// ConfirmBuckets is Confirm for buckets, which can be brought back.
func ConfirmBuckets(s *Session, what string) error {
	fmt.Fprintf(s.Out, "This deletes %s. There is no way back after the undo window.\n", what)
	return confirmed(s)
}

func confirmed(s *Session) error {
	if AskYes(s) {
		return nil
	}
	fmt.Fprintln(s.Out)
	return ozerr.New(ozerr.Canceled, "nothing was deleted: answer 'yes', or use -y")
}

// AskYes asks whether to go on and reports whether the answer is "yes".
func AskYes(s *Session) bool {
	fmt.Fprint(s.Out, "Enter 'yes' to go on: ")
	answer, _ := usertext.NewReader(s.In).ReadString('\n')
	return strings.TrimSpace(answer) == "yes"
}
