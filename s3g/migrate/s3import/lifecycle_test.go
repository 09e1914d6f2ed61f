package s3import

import "testing"

func TestRuleWithBothPrefixAndFilter(t *testing.T) {
	const prefix = "<Prefix>logs/</Prefix>"
	const tag = "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>"
	document := func(selectors string) string {
		return "<LifecycleConfiguration><Rule><ID>r</ID>" + selectors +
			"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
	}
	for stored, want := range map[string]string{
		"<Filter></Filter>" + prefix:                  document(prefix),
		"<Filter><Prefix></Prefix></Filter>" + prefix: document(prefix),
		tag + "<Prefix></Prefix>":                     document(tag),
		tag + prefix:                                  "", // either alone would expire too much
	} {
		got, unusable, err := usableRules([]byte(document(stored)))
		if string(got) != want {
			t.Errorf("%s: got %q (%v), want %q", stored, got, err, want)
		}
		if isReported := len(unusable) > 0; isReported != (want == "") {
			t.Errorf("%s: reported as unusable: %q", stored, unusable)
		}
	}
}
