package mc

import (
	"slices"
	"testing"
)

func TestArgumentsAsInUsage(t *testing.T) {
	for use, accepted := range map[string][]int{
		"info ALIAS POLICY":                      {2},
		"list [ALIAS]":                           {0, 1},
		"set ALIAS URL [ACCESSKEY SECRETKEY]":    {2, 3, 4},
		"add ALIAS [ACCESSKEY [SECRETKEY]]":      {1, 2, 3},
		"set sse-s3|sse-kms [KEY] ALIAS/BUCKET":  {2, 3},
		"ls ALIAS[/BUCKET[/PREFIX]]...":          {1, 2, 3, 4, 5},
		"cp SOURCE... TARGET":                    {2, 3, 4, 5},
		"remove ALIAS GROUP [USER...]":           {2, 3, 4, 5},
		"quota ALIAS/BUCKET --hard SIZE|--clear": {1},
	} {
		for n := range 6 {
			if err := asInUsage(use)(nil, make([]string, n)); (err == nil) != slices.Contains(accepted, n) {
				t.Errorf("%s with %d arguments: %v", use, n, err)
			}
		}
	}
}
