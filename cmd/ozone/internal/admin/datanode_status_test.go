package admin

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/client"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// The status says so if a decommission cannot finish because too few datanodes remain for a scheme.
func TestDecommissionWaitsForDatanodes(t *testing.T) {
	const stuck = "1 waiting for more datanodes (rs-2-2-1024k needs 4, 3 are in service): #7"
	for _, c := range []struct{ scheme, wanted, want string }{
		{"rs-2-2-1024k", "rs-2-2-1024k", stuck},
		{"rs-2-2-1024k", "", stuck},
		{"rs-2-2-1024k", "none", "1 to be copied: #7"}, // auto
		{"rs-2-2-1024k", "rs-2-1-1024k", "1 to be copied: #7"},
		{"none", "rs-2-2-1024k", "1 to be copied: #7"},
	} {
		scheme, _ := client.ParseScheme(c.scheme)
		left := []*ompb.ContainerInfo{{
			Id: 7, Nodes: []string{"a"}, Health: "UNDER_REPLICATED", Encoding: scheme.Encoding(), WantedScheme: c.wanted,
		}}
		var out strings.Builder
		printWaits(&out, left, 3)
		if !strings.Contains(out.String(), c.want) {
			t.Errorf("%+v: the status says\n%s", c, &out)
		}
	}
}

func TestFencedContainerDoesNotWaitForItsFence(t *testing.T) {
	var out strings.Builder
	printWaits(&out, []*ompb.ContainerInfo{{Id: 7, Nodes: []string{"a"}, Health: "EMPTY", Fenced: true}}, 3)
	if !strings.Contains(out.String(), "1 without an object, to be cleared: #7") {
		t.Error(&out)
	}
}
