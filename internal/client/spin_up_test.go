package client

import (
	"testing"
	"time"
)

func TestWritesWaitForDisksToSpinUp(t *testing.T) {
	for name, tc := range map[string]struct {
		idle, silent time.Duration
		reported     bool
	}{
		"a disk spins up":    {time.Hour, 9 * time.Second, false},
		"an idle disk hangs": {time.Hour, time.Hour, true},
		"a busy disk hangs":  {time.Second, 9 * time.Second, true},
	} {
		w := newWorld(3, 3, 2)
		inWorld(t, w, func(t *testing.T, c *Client) {
			c.spinUps.limit = 20 * time.Second
			time.Sleep(tc.idle)
			began := time.Now()
			w.setFaults(func(node int, _ bool) fault {
				if node == 1 && time.Since(began) < tc.silent {
					return hang
				}
				return healthy
			})
			mustPut(t, c, "k", testBytes(60, 1))
			if took := time.Since(began); took > 21*time.Second {
				t.Errorf("%s: the write took %v", name, took)
			}
			time.Sleep(time.Second) // reports are sent in the background
			if reasons := w.reasons(); (reasons != "") != tc.reported {
				t.Errorf("%s: reported %q", name, reasons)
			}
		})
	}
}
