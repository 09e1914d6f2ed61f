package conf

import (
	"fmt"
	"strings"
	"testing"
)

func TestRemovedSettingOnlyWarns(t *testing.T) {
	c, err := Load(Options{Defines: []string{"hdds.container.close.threshold=0.5"}})
	if err != nil {
		t.Fatal(err)
	}
	const want = "hdds.container.close.threshold is ignored"
	if got := fmt.Sprint(c.Warnings()); !strings.Contains(got, want) {
		t.Errorf("got the warnings %s, want %q", got, want)
	}
}
