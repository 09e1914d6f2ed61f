package storeurl

import (
	"math/rand/v2"
	"strings"
	"testing"
)

func TestSecretsAreTakenAsTheyAre(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	for range 2000 {
		want := URL{
			Scheme: pick("http", "https"), Host: pick("h", "s3.example.com:9000", "[::1]:9000", "my_store"),
			Path: pick("", "bucket", "bucket/a b/100%25?#"), AccessKey: pick("key", "alice@example.com"),
			SessionToken: pick("", strings.Repeat("aB+/", 30)+"="),
		}
		for range random.IntN(8) {
			want.Secret += pick("%", "%2F", "%25", "/", "@", ":", "://", "?", "#", "+", "a b", "é", `"`, `\`)
		}
		want.Secret += pick("x", ":"+strings.Repeat("0f", 32))
		// "$(cat FILE)" leaves a byte order mark and a carriage return in.
		keys := want.AccessKey + ":" + pick("", "\uFEFF") + want.Secret + pick("", "\r", " ")
		if want.SessionToken != "" {
			keys += ":" + want.SessionToken
		}
		text := pick(want.Scheme, strings.ToUpper(want.Scheme)) + "://" + keys + "@" + want.Host + "/" + want.Path +
			pick("", "/")
		if got, err := Parse(text); err != nil || got != want {
			t.Fatalf("%q: got %+v and error %v, want %+v", text, got, err, want)
		}
	}
}

func TestErrorsNameTheCauseButNotTheSecret(t *testing.T) {
	for text, want := range map[string]string{
		"key:hunter2@h/b": "http://", "s3://key:hunter2@h/b": "http://", "https://key:hunter2": "host",
		"https://key:hunter2/b": "host", "https://key:hunter2@": "host", "https://key:hunter2@:9000": "host",
		"https://key:hunter2@h?x": "host", "https://hunter2@h": "missing", "https://:hunter2@h": "missing",
		"https://key:@h": "missing", "https://key:hunter2\nx@h": "more than one line",
	} {
		_, err := Parse(text)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got the error %v, want %q and no secret", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add("https://key:a/b@c%25:d@host:9000/bucket/prefix/")
	f.Add("http://key:secret:" + strings.Repeat("t", 200) + "@[::1]")
	f.Fuzz(func(t *testing.T, text string) {
		got, err := Parse(text)
		if err != nil {
			return
		}
		for _, part := range []string{got.AccessKey, got.Secret, got.SessionToken, got.Host, got.Path} {
			if !strings.Contains(text, part) {
				t.Errorf("%q: got the part %q, want only parts of the text", text, part)
			}
		}
		want := URL{Scheme: got.Scheme, Host: got.Host, Path: got.Path}
		if again, err := Parse(got.Endpoint() + "/" + got.Path); err != nil || again != want {
			t.Errorf("%q without its keys: got %+v and error %v, want %+v", text, again, err, want)
		}
	})
}
