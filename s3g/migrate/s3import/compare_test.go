package s3import

import "testing"

// Settings are the same in every spelling, and different if a value has moved to another rule.
func TestSameSetting(t *testing.T) {
	rule := func(prefix, days string) string {
		return "<Rule><Filter><Prefix>" + prefix + "</Prefix></Filter><Expiration><Days>" + days + "</Days></Expiration></Rule>"
	}
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"<L>" + rule("a", "1") + rule("b", "9") + "</L>", "<L>\n" + rule("b", "9") + rule("a", "1") + "</L>", true},
		{"<L>" + rule("a", "1") + rule("b", "9") + "</L>", "<L>" + rule("a", "9") + rule("b", "1") + "</L>", false},
		{"<L>" + rule("a", "1") + "</L>", "<L><Rule><ID>x</ID><Prefix>a</Prefix><Expiration><Days>1</Days><X>false</X></Expiration></Rule></L>", true},
		{"<L>" + rule("false", "1") + "</L>", "<L>" + rule("", "1") + "</L>", false},
		{"<L>" + rule(" ", "1") + "</L>", "<L>" + rule("", "1") + "</L>", false},
		{"<L><Date>2030-01-01T00:00:00Z</Date></L>", "<L><Date>2030-01-01T00:00:00.000Z</Date></L>", true},
		{`{"Action":["a","b"]}`, `{"Action": ["b", "a"]}`, true},
		{`{"Action":["a","b"]}`, `{"Action":["a b"]}`, false},
	} {
		if SameSetting([]byte(c.a), []byte(c.b)) != c.same {
			t.Errorf("%s and %s: want %v", c.a, c.b, c.same)
		}
	}
}

// A line accepts one difference of one kind, unless it ends with a star.
func TestAccepted(t *testing.T) {
	d := Difference{Kind: Extra, Subject: "user alice", Reason: "why"}
	for line, want := range map[string]bool{
		d.String(): true, "extra user alice": true, "extra user alice: another reason": true, "extra user *": true, "extra *": true,
		"extra user al": false, "extra user alice2": false, "missing user alice": false, "missing *": false, "Copied 0 objects": false,
	} {
		if accepted([]string{line}, d) != want {
			t.Errorf("%q: want %v", line, want)
		}
	}
	for name, want := range map[string]string{"a b/ü": "a b/ü", "bell\a": `"bell\a"`, "a: b": `"a: b"`, "all*": `"all*"`} {
		if got := Printable(name); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
