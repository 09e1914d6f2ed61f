package conf

import (
	"strings"
	"testing"
)

func TestCheckOpenMode(t *testing.T) {
	for _, test := range []struct {
		defines, address string
		isAllowed        bool
	}{
		{"", "0.0.0.0:1", false},
		{"", ":1", false},
		{"", "[::]:1", false},
		{"", "192.168.1.2:1", false},
		{"ozone.security.enable=true", ":1", false},
		{"mini.published.ip=", ":1", false},
		{"mini.published.ip=0.0.0.0", ":1", false},
		{"mini.published.ip=192.168.1.2", ":1", false},
		{"mini.published.ip=127.0.0.1", ":1", true},
		{"mini.published.ip=[::1]", ":1", true},
		{"ozone.security.enabled=false", ":1", true},
		{"ozone.security.enabled=true", ":1", true},
		{"", "", true},
		{"", "[::1]:1", true},
		{"", "localhost:1", true},
	} {
		err := load(t, strings.Fields(test.defines)...).CheckOpenMode("127.0.0.1:2", test.address)
		if (err == nil) != test.isAllowed {
			t.Errorf("%+v: got the error %v", test, err)
		}
	}
}
