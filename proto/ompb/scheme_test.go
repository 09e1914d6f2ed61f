package ompb

import "testing"

func TestSchemeName(t *testing.T) {
	for name, want := range map[string]string{
		"": "", "none": "none", "AUTO": "auto", "rs-4-2-1024k": "rs-4-2-1024k", "RS-10-4-1024K": "rs-10-4-1024k",
		"rs-2-1": "rs-2-1-1024k",
	} {
		if got, err := SchemeName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		} else if got != want {
			t.Errorf("%q: got %q, want %q", name, got, want)
		}
	}
	for _, name := range []string{"THREE", "rs-1-2", "rs-4-0", "rs-17-2", "rs-4-5", "rs-4-2-512k", "rs-04-2", "rs-4", "rs-0-0"} {
		if got, err := SchemeName(name); err == nil {
			t.Errorf("%q is accepted as %q", name, got)
		}
	}
}

func TestUsableSpace(t *testing.T) {
	for _, c := range []struct {
		free         []uint64
		data, parity int
		want         uint64
	}{
		{[]uint64{6, 6, 6, 6, 6, 6}, 4, 2, 24},
		{[]uint64{300, 300, 1000, 1000}, 2, 2, 600},
		{[]uint64{300, 300, 300, 300}, 1, 2, 400},
		{[]uint64{0, 0, 1000, 1000}, 2, 2, 0},
		{[]uint64{10, 20}, 1, 1, 10},
		{[]uint64{0, 9, 9, 9, 9, 9}, 4, 2, 27},
		{nil, 1, 2, 0},
		{[]uint64{9, 2, 9}, 1, 2, 2},
		{[]uint64{9, 2, 9}, 1, 0, 20},
		{[]uint64{100, 0, 4, 4, 4}, 1, 2, 6},
	} {
		if got := (Scheme{c.data, c.parity}).UsableSpace(c.free); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestAutoIsAsSafeAsTheDefault(t *testing.T) {
	auto := func() Scheme { return Scheme{Data: 4, Parity: 2} }
	for fallback, want := range map[string]string{
		"rs-5-3-1024k": "rs-5-3-1024k", "rs-2-2-1024k": "rs-4-2-1024k", SchemeNone: "rs-4-2-1024k",
	} {
		if got := ResolveScheme("", SchemeAuto, fallback, auto).String(); got != want {
			t.Errorf("with the default %s, auto is %s, want %s", fallback, got, want)
		}
	}
}
