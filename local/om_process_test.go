package local

import (
	"strings"
	"testing"

	"github.com/rs/zerolog"
)

// Go's runtime writes a line in many pieces.
func TestOutputOfOMInPieces(t *testing.T) {
	var logged strings.Builder
	o := &omOutput{log: zerolog.New(&logged).Level(zerolog.WarnLevel)}
	for _, piece := range []string{"SCHED ", "0", "ms: gomaxprocs=", "2", "\n", "\npanic: ", "it ", "broke"} {
		if n, err := o.Write([]byte(piece)); n != len(piece) || err != nil {
			t.Fatal(n, err)
		}
	}
	if err := o.explain(nil); !strings.HasSuffix(err.Error(), ": panic: it broke") || strings.Count(logged.String(), "\n") != 1 {
		t.Errorf("%v, and in the log:\n%s", err, &logged)
	}
}
