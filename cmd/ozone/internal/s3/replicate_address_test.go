package s3

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestTargetAddress(t *testing.T) {
	want := client.TargetAddress{URL: "https://h:9000", Bucket: "photos", AccessKey: "key", Secret: "a/b@c:d%2F"}
	if got, err := targetAddress("https://key:a/b@c:d%2F@h:9000/photos/\r"); err != nil || got != want {
		t.Errorf("got %+v and error %v, want %+v", got, err, want)
	}
	for text, want := range map[string]string{
		"https://key:secret@h": "has the form", "https://key:secret@h/photos/folder": "has the form",
		"https://key:secret:" + strings.Repeat("t", 200) + "@h/photos": "permanent access key",
	} {
		if _, err := targetAddress(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want %q", text, err, want)
		}
	}
}
