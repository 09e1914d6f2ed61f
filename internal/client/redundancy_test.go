package client

import "testing"

func TestWeakerThan(t *testing.T) {
	one, three := Bucket{Replication: One}, Bucket{Replication: Three}
	scheme := func(name string) Bucket { return Bucket{Replication: Three, Scheme: name} }
	for _, tc := range []struct {
		from, to Bucket
		want     bool
	}{
		{one, three, true},
		{one, one, false},
		{three, one, false},
		{three, three, true}, // written before its bucket got three replicas
		{scheme("auto"), three, false},
		{scheme("rs-3-1-1024k"), three, true},
		{scheme("rs-4-2-1024k"), scheme("auto"), false},
		{scheme("auto"), scheme("rs-6-3-1024k"), true},
	} {
		o := Object{Bucket: tc.from, Replication: One}
		if got := o.WeakerThan(&tc.to); got != tc.want {
			t.Errorf("from %s %s to %s %s: %v", tc.from.Replication, tc.from.Scheme, tc.to.Replication,
				tc.to.Scheme, got)
		}
	}
}
