package cli

import "testing"

func TestForPeople(t *testing.T) {
	for in, want := range map[string]string{
		"http://0.0.0.0:9878": "http://localhost:9878", "[::]:9862": "localhost:9862",
		"127.0.0.1:9862": "127.0.0.1:9862", "http://10.0.0.0:1": "http://10.0.0.0:1",
	} {
		if got := ForPeople(in); got != want {
			t.Errorf("%s becomes %s", in, got)
		}
	}
}
