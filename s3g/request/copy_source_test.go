package request

import (
	"net/http"
	"testing"
)

func TestPlusInACopySource(t *testing.T) {
	for agent, want := range map[string]string{"aws-sdk-go/1.44.37": "a b+c d", "GeeseFS/0.43.8": "a+b+c d"} {
		ref, err := CopySource(http.Header{"User-Agent": {agent}, "X-Amz-Copy-Source": {"bucket/a+b%2Bc%20d"}})
		if err != nil {
			t.Errorf("%s: %v", agent, err)
		} else if ref.Key != want {
			t.Errorf("%s: ref.Key = %v, want %v", agent, ref.Key, want)
		}
	}
}
