package s3json

import (
	"strings"
	"testing"
)

func TestOnlyDenseDocumentsAreRefused(t *testing.T) {
	for _, test := range []struct {
		value string
		count int
		valid bool
	}{
		{`"a"`, 5120, true}, // as many as fit into a bucket policy
		{`"arn:aws:s3:::bucket/*"`, 20_000, true},
		{`"\",,,,,,,,[[[[{{{{"`, 20_000, true},
		{`0`, 20_000, false},
		{`"\\"`, 20_000, false},
		{`[[[[[[[[[{}]]]]]]]]]`, 2000, false},
	} {
		var list []any
		err := Unmarshal([]byte("["+strings.Repeat(test.value+",", test.count-1)+test.value+"]"), &list)
		if (err == nil) != test.valid {
			t.Errorf("%d times %s: error = %v, want valid: %t", test.count, test.value, err, test.valid)
		} else if (len(list) == test.count) != test.valid {
			t.Errorf("%d times %s: got %d values, want all of them: %t", test.count, test.value, len(list), test.valid)
		}
	}
}
