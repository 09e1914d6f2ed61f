package conf

import (
	"slices"
	"strings"
	"testing"
)

func load(t *testing.T, defines ...string) *Config {
	t.Helper()
	c, err := Load(Options{Defines: defines})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

var threeOMs = []string{
	"ozone.om.service.ids=cluster", "ozone.om.nodes.cluster=om1, om2,om3", "ozone.om.address.cluster.om1=host1",
	"ozone.om.address.cluster.om2=host2:1", "ozone.om.address.cluster.om3=host3", "ozone.om.ratis-port.cluster.om3=7",
}

func TestOMs(t *testing.T) {
	c := load(t, threeOMs...)
	if w := c.Warnings(); len(w) > 0 {
		t.Errorf("warnings %q", w)
	}
	oms, err := c.OMs()
	want := []OM{{"om1", "host1:9862", "host1:9872"}, {"om2", "host2:1", "host2:9872"}, {"om3", "host3:9862", "host3:7"}}
	if err != nil {
		t.Errorf("OMs: got %v, want no error", err)
	} else if !slices.Equal(oms, want) {
		t.Errorf("OMs: got %v, want %v", oms, want)
	}
	if _, _, err := c.OwnOM(); err == nil || !strings.Contains(err.Error(), "ozone.om.node.id") {
		t.Errorf("an om without ozone.om.node.id: got %v, want an error with %q", err, "ozone.om.node.id")
	}
	c = load(t, append(slices.Clone(threeOMs), "ozone.om.node.id=om2", "ozone.om.http-address.cluster.om2=:8")...)
	switch own, all, err := c.OwnOM(); {
	case err != nil:
		t.Errorf("got %v, want no error", err)
	case own != want[1]:
		t.Errorf("own = %v, want %v", own, want[1])
	case len(all) != 3:
		t.Errorf("len(all) = %v, want 3", len(all))
	}
	if key, err := c.OMHTTPKey(); err != nil {
		t.Errorf("OMHTTPKey: got %v, want no error", err)
	} else if got := c.Dial(key); got != "127.0.0.1:8" {
		t.Errorf("web at %s (%s), want 127.0.0.1:8", got, key)
	}
	i := slices.IndexFunc(c.Dump(), func(s Setting) bool { return s.Name == "ozone.om.ratis.port.cluster.om3" && s.Value == "7" })
	if i < 0 {
		t.Error("Dump lacks ozone.om.ratis.port.cluster.om3 with the value 7")
	}
}

func TestOMsWithoutAService(t *testing.T) {
	c := load(t, "ozone.om.address=host")
	switch own, all, err := c.OwnOM(); {
	case err != nil:
		t.Errorf("got %v, want no error", err)
	case own != (OM{ID: "om1", Address: "host:9862"}):
		t.Errorf("own = %v, want %v", own, OM{ID: "om1", Address: "host:9862"})
	case len(all) != 1:
		t.Errorf("len(all) = %v, want 1", len(all))
	}
	if key, err := c.OMHTTPKey(); err != nil {
		t.Errorf("OMHTTPKey: got %v, want no error", err)
	} else if key != "ozone.om.http-address" {
		t.Errorf("OMHTTPKey: got %q, want %q", key, "ozone.om.http-address")
	}
}

func TestWrongOMs(t *testing.T) {
	for want, more := range map[string]string{
		"is not in ozone.om.service.ids":           "ozone.om.internal.service.id=other",
		"internal.service.id must say":             "ozone.om.service.ids=cluster,more",
		"ozone.om.nodes.none is not set":           "ozone.om.service.ids=none",
		"ozone.om.address.cluster.om4 is not set":  "ozone.om.nodes.cluster=om1,om4",
		"names no metadata server":                 "ozone.om.nodes.cluster=",
		"om2 has the name or an address of anothe": "ozone.om.address.cluster.om2=host1",
	} {
		if _, err := load(t, append(slices.Clone(threeOMs), more)...).OMs(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", more, err, want)
		}
	}
	c := load(t, append(slices.Clone(threeOMs), "ozone.om.node.id=om9")...)
	if _, _, err := c.OwnOM(); err == nil || !strings.Contains(err.Error(), "not in ozone.om.nodes.cluster") {
		t.Errorf("an unknown id: got %v, want an error with %q", err, "not in ozone.om.nodes.cluster")
	}
	if w := strings.Join(load(t, "ozone.om.address.cluster=x", "ozone.om.nodes.a.b=c").Warnings(), "\n"); strings.Count(w, "is ignored") != 2 {
		t.Errorf("warnings %q", w)
	}
	if _, err := Load(Options{Defines: []string{"ozone.om.ratis.port.cluster.om1=many"}}); err == nil {
		t.Error("Load accepts a port that is no number, want an error")
	}
}
