package request

import (
	"net/http"
	"testing"
)

func TestTagsThatXMLCannotHoldAreRefused(t *testing.T) {
	for _, text := range []string{"a=b%0Bc", "a%0Cb=c"} {
		if tags, err := TagsFromHeader(http.Header{"X-Amz-Tagging": {text}}); err == nil {
			t.Errorf("%s gives %q, want an error", text, tags)
		}
	}
}
