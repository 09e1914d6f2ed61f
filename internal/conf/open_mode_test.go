package conf

import "testing"

func TestAcceptsOpenMode(t *testing.T) {
	for setting, want := range map[string]bool{
		"mini.published.ip=":            false,
		"mini.published.ip=0.0.0.0":     false,
		"mini.published.ip=192.168.1.2": false,
		"mini.published.ip=127.0.0.1":   true,
		"mini.published.ip=[::1]":       true,
		"ozone.security.enabled=false":  true,
	} {
		c, err := Load(Options{Defines: []string{setting}})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.AcceptsOpenMode(); got != want {
			t.Errorf("with %s: got %t", setting, got)
		}
	}
}
