package policylist

import (
	"encoding/json"
	"fmt"
	"testing"
)

func TestOneOrMany(t *testing.T) {
	for document, want := range map[string]string{
		`{"Statement": {"Sid": "a"}}`:          `[{"Sid": "a"}]`,
		`{"Statement": [ {"Sid": "a"}, {} ] }`: `[{"Sid": "a"} {}]`,
		`{"Statement": []}`:                    `[]`,
		`{"Statement": null}`:                  `[]`,
		`{}`:                                   `[]`,
	} {
		var policy struct{ Statement OneOrMany[json.RawMessage] }
		if err := json.Unmarshal([]byte(document), &policy); err != nil {
			t.Errorf("%s: %v", document, err)
		}
		if got := fmt.Sprintf("%s", policy.Statement); got != want {
			t.Errorf("%s: got %s, want %s", document, got, want)
		}
	}
}
