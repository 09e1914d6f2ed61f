package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/schollz/progressbar/v3"
)

// Short operations show nothing, long ones their rate and the time left.
func TestProgress(t *testing.T) {
	for name, test := range map[string]struct {
		from time.Time
		want []string
	}{
		"short": {time.Now().Add(time.Hour), nil},
		"long":  {time.Now(), []string{"get key", "50%", "B/s", "0s"}},
	} {
		var out strings.Builder
		p := newProgress(&out, 2<<20, "get key", test.from, progressbar.OptionShowBytes(true))
		if _, err := p.Reader(strings.NewReader(strings.Repeat("x", 1<<20))).Read(make([]byte, 1<<20)); err != nil {
			t.Fatal(err)
		}
		if len(test.want) == 0 && out.Len() > 0 {
			t.Errorf("%s: %q", name, out.String())
		}
		for _, w := range test.want {
			if !strings.Contains(out.String(), w) {
				t.Errorf("%s: %q is not in %q", name, w, out.String())
			}
		}
		p.Close()
	}
}
