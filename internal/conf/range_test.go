package conf

import (
	"strings"
	"testing"
)

// Every key refuses values that make no sense, and the error says what is allowed.
func TestEveryKeyRefusesNonsense(t *testing.T) {
	nonsense := map[Kind][]string{
		KindInt:      {"-2", "99999999999", "1.5", "x", "", "5MB"},
		KindFloat:    {"-1", "1e9", "NaN", "x", ""},
		KindSize:     {"-1", "9EB", "5m5", "x", "", "5s"},
		KindDuration: {"-1s", "40000d", "30", "x", "", "5MB"},
		KindBool:     {"maybe", "2", ""},
		KindAddress:  {"host:99999", "a b:1", "host:x"},
	}
	for _, k := range keys {
		values := nonsense[k.Kind]
		if len(k.OneOf) > 0 {
			values = append(values, "nonsense", strings.ToUpper(k.OneOf[0])+"X", "")
		}
		for _, v := range values {
			if _, err := Load(Options{Defines: []string{k.Name + "=" + v}}); err == nil {
				t.Errorf("%s=%s is accepted", k.Name, v)
			} else if !strings.Contains(err.Error(), k.Name) {
				t.Errorf("the error for %s=%s does not name the key: %v", k.Name, v, err)
			}
		}
		low, high := k.bounds()
		for _, bound := range []string{low, high} {
			if _, err := k.parse(bound); bound != "" && err != nil {
				t.Errorf("%s: the bound %s is refused: %v", k.Name, bound, err)
			}
		}
	}
}

func TestZeroAndTinyValues(t *testing.T) {
	for _, define := range []string{
		"ozone.scm.block.size=1", "ozone.scm.container.size=0", "hdds.heartbeat.interval=0s", "mini.s3g.stall.timeout=1ms",
		"hdds.datanode.periodic.disk.check.interval.minutes=0", "mini.om.table.memtable.size=2GB", "ozone.server.default.replication=2",
	} {
		if _, err := Load(Options{Defines: []string{define}}); err == nil {
			t.Errorf("%s is accepted", define)
		}
	}
}

// Settings that cannot work together are refused with an error that names both.
func TestConflicts(t *testing.T) {
	for _, defines := range [][]string{
		{"hdds.heartbeat.interval=30s", "ozone.scm.stale.node.interval=15s"},
		{"ozone.scm.dead.node.interval=20s", "ozone.scm.stale.node.interval=30s"},
		{"ozone.scm.container.size=100MB", "ozone.scm.block.size=200MB"},
		{"hdds.datanode.disk.check.io.failures.tolerated=4", "hdds.datanode.disk.check.io.test.count=4"},
	} {
		_, err := Load(Options{Defines: defines})
		if err == nil {
			t.Errorf("%v are accepted", defines)
			continue
		}
		for _, d := range defines {
			key, value, _ := strings.Cut(d, "=")
			if !strings.Contains(err.Error(), key+" = "+value) {
				t.Errorf("the error for %v does not name %s: %v", defines, key, err)
			}
		}
	}
}
