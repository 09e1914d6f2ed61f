package restore

import (
	"testing"
	"time"
)

func TestPointWithoutABlockOrAKeyIsRefused(t *testing.T) {
	for name, result := range map[string]Result{"": {}, "block": {Lacking: 1}, "key": {MissingKeys: []string{"k"}}} {
		if err := result.checkComplete("lost"); (err == nil) != (name == "") {
			t.Errorf("lacking %q: got error %v", name, err)
		}
	}
}

func TestWaitGivesUpOnlyInALastingOutage(t *testing.T) {
	longAgo := time.Now().Add(-time.Hour)
	for _, c := range []struct {
		lastReadable time.Time
		trouble      string
		fails        bool
	}{{longAgo, "down", true}, {longAgo, "", false}, {time.Time{}, "down", false}} {
		watch := outageWatch{c.lastReadable}
		if err := watch.failIfLasting(c.trouble); (err != nil) != c.fails {
			t.Errorf("%+v: got error %v", c, err)
		}
	}
}
