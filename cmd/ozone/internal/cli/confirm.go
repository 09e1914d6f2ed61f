package cli

import (
	"fmt"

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
	return s.ReadAnswer() == "yes"
}

// ReadAnswer returns the next line of standard input without the spaces around it, or "" if there is none.
func (s *Session) ReadAnswer() string {
	lines := usertext.NewReader(s.In)
	s.In = lines // the buffer may already hold the answer to the next question
	answer, _ := lines.ReadString('\n')
	return usertext.Trim(answer)
}
