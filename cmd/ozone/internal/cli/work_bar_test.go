package cli

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestWorkBarShowsTheWordsOfTheStatus(t *testing.T) {
	var out strings.Builder
	bar := ShowWork(t.Context(), &out, nil, nil)
	bar.show(&client.Work{Title: "Rebuild", Summary: "waits for a spare disk"})
	bar.show(&client.Work{Title: "Rebuild", Summary: "about 5s left", Done: 1, Total: 2})
	fmt.Fprintln(bar, "A notice.")
	bar.Close()
	want := regexp.MustCompile(`^Rebuild\n.*waits for a spare disk.*50%.*about 5s left *\r +\rA notice.\n$`)
	if !want.MatchString(out.String()) {
		t.Errorf("got %q", out.String())
	}
}
