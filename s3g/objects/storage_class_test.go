package objects

import (
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
)

func TestClasses(t *testing.T) {
	classes, err := ParseClasses([]string{"STANDARD_IA=RS-4-2", "GLACIER_IR=auto"})
	if err != nil {
		t.Fatal(err)
	}
	for class, want := range map[string]client.ReplicationConfig{
		"": {}, "STANDARD": {}, "ONEZONE_IA": {}, "STANDARD_IA": {Scheme: "rs-4-2-1024k"}, "GLACIER_IR": {Scheme: "auto"},
		"REDUCED_REDUNDANCY": {},
	} {
		if got := classes.config(class); got != want {
			t.Errorf("%s: %+v", class, got)
		}
	}
	for pair, want := range map[[2]string]bool{
		{"", "ONEZONE_IA"}: true, {"", "STANDARD_IA"}: false, {"", "REDUCED_REDUNDANCY"}: true,
		{"REDUCED_REDUNDANCY", ""}: true,
	} {
		from := &client.Object{Meta: client.Meta{StorageClass: pair[0]}}
		if classes.canShareBlocks(from, &client.Bucket{}, pair[1]) != want {
			t.Errorf("a copy from %q to %q shares blocks: %v", pair[0], pair[1], !want)
		}
	}
	for _, entry := range []string{"STANDARD=auto", "GOLD=auto", "STANDARD_IA", "STANDARD_IA=rs-1-1"} {
		if _, err := ParseClasses([]string{entry}); err == nil {
			t.Errorf("%s is accepted", entry)
		}
	}
}
