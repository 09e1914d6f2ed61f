package expiration

import (
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
)

func at(s string) time.Time {
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		panic(err)
	}
	return t
}

func size(n uint64) *uint64 { return &n }

var yes, no = true, false

func TestAfter(t *testing.T) {
	for _, c := range []struct {
		from string
		days uint32
		day  time.Duration
		want string
	}{
		{"2014-01-15T10:30:00Z", 3, 0, "2014-01-19T00:00:00Z"}, // AWS's example
		{"2014-01-15T00:00:00Z", 3, 0, "2014-01-18T00:00:00Z"},
		{"2014-01-15T23:59:59Z", 1, realDay, "2014-01-17T00:00:00Z"},
		{"2014-01-15T22:00:00-05:00", 1, 0, "2014-01-18T00:00:00Z"},
		{"2014-02-27T10:00:00Z", 2, 0, "2014-03-02T00:00:00Z"},
		{"2014-01-15T10:30:00Z", 3, 2 * time.Second, "2014-01-15T10:30:06Z"},
		{"2014-01-15T00:00:00Z", 1<<31 - 1, 10 * time.Second, "2306-04-26T23:47:10Z"}, // must not overflow into the past
	} {
		if got := (Calendar{c.day}).After(at(c.from), c.days); !got.Equal(at(c.want)) {
			t.Errorf("%s + %d days of %v: %v, want %s", c.from, c.days, c.day, got, c.want)
		}
	}
}

// made is the creation time of all versions, from which the days of rules are counted.
const made = "2024-03-01T12:00:00Z"

func TestJudge(t *testing.T) {
	current := Version{Key: "logs/a", Size: 100, Modified: at(made), Latest: true}
	marker := Version{Key: "logs/a", Modified: at(made), Latest: true, DeleteMarker: true, Only: true}
	old := Version{Key: "logs/a", Size: 100, Modified: at(made), NoncurrentSince: at(made)}
	with := func(v Version, change func(*Version)) Version { change(&v); return v }
	days := func(n uint32) *Rule { return &Rule{Id: "r", Enabled: true, ExpireDays: n} }
	filtered := func(r *Rule) *Rule { r.Id, r.Enabled, r.ExpireDays = "r", true, 1; return r }

	for _, c := range []struct {
		name  string
		rules []*Rule
		v     Version
		want  Verdict
	}{
		{"no rules", nil, current, Verdict{}},
		{"days", []*Rule{days(1)}, current, Verdict{Expire, at("2024-03-03T00:00:00Z"), "r"}},
		{"disabled", []*Rule{{Id: "r", ExpireDays: 1}}, current, Verdict{}},
		{"date", []*Rule{{Id: "r", Enabled: true, ExpireDateNs: at("2024-02-01T00:00:00Z").UnixNano()}}, current, Verdict{Expire, at("2024-02-01T00:00:00Z"), "r"}},
		{"the earliest rule wins", []*Rule{days(5), {Id: "s", Enabled: true, ExpireDays: 2}, {Id: "t", Enabled: true, ExpireDays: 3}}, current,
			Verdict{Expire, at("2024-03-04T00:00:00Z"), "s"}},
		{"the first of equals", []*Rule{days(1), {Id: "s", Enabled: true, ExpireDays: 1}}, current, Verdict{Expire, at("2024-03-03T00:00:00Z"), "r"}},

		{"prefix", []*Rule{filtered(&Rule{Prefix: "logs/"})}, current, Verdict{Expire, at("2024-03-03T00:00:00Z"), "r"}},
		{"another prefix", []*Rule{filtered(&Rule{Prefix: "log/"})}, current, Verdict{}},
		{"larger", []*Rule{filtered(&Rule{LargerThan: size(99)})}, current, Verdict{Expire, at("2024-03-03T00:00:00Z"), "r"}},
		{"not larger", []*Rule{filtered(&Rule{LargerThan: size(100)})}, current, Verdict{}},
		{"larger than nothing", []*Rule{filtered(&Rule{LargerThan: size(0)})}, with(current, func(v *Version) { v.Size = 0 }), Verdict{}},
		{"smaller", []*Rule{filtered(&Rule{SmallerThan: size(101)})}, current, Verdict{Expire, at("2024-03-03T00:00:00Z"), "r"}},
		{"not smaller", []*Rule{filtered(&Rule{SmallerThan: size(100)})}, current, Verdict{}},
		{"tag", []*Rule{filtered(&Rule{Tags: map[string]string{"k": "v"}})},
			with(current, func(v *Version) { v.Tags = map[string]string{"k": "v", "l": "w"} }), Verdict{Expire, at("2024-03-03T00:00:00Z"), "r"}},
		{"another value", []*Rule{filtered(&Rule{Tags: map[string]string{"k": "v"}})},
			with(current, func(v *Version) { v.Tags = map[string]string{"k": "V"} }), Verdict{}},
		{"an empty value is one", []*Rule{filtered(&Rule{Tags: map[string]string{"k": ""}})}, current, Verdict{}},
		{"unknown tags", []*Rule{filtered(&Rule{Tags: map[string]string{"k": "v"}})},
			with(current, func(v *Version) { v.TagsUnknown = true }), Verdict{Expire, at("2024-03-03T00:00:00Z"), "r"}},
		{"one of two tags", []*Rule{filtered(&Rule{FilterAnd: true, Tags: map[string]string{"k": "v", "l": "w"}})},
			with(current, func(v *Version) { v.Tags = map[string]string{"k": "v"} }), Verdict{}},

		{"noncurrent", []*Rule{{Id: "r", Enabled: true, NoncurrentDays: 2}}, old, Verdict{Remove, at("2024-03-04T00:00:00Z"), "r"}},
		{"noncurrent is not for the current", []*Rule{{Id: "r", Enabled: true, NoncurrentDays: 2}}, current, Verdict{}},
		{"expiration is not for the noncurrent", []*Rule{days(1)}, old, Verdict{}},
		{"kept newer", []*Rule{{Id: "r", Enabled: true, NoncurrentDays: 2, NoncurrentKeep: 2}}, with(old, func(v *Version) { v.Newer = 1 }), Verdict{}},
		{"enough newer", []*Rule{{Id: "r", Enabled: true, NoncurrentDays: 2, NoncurrentKeep: 2}}, with(old, func(v *Version) { v.Newer = 2 }),
			Verdict{Remove, at("2024-03-04T00:00:00Z"), "r"}},
		{"noncurrent marker", []*Rule{{Id: "r", Enabled: true, NoncurrentDays: 2}}, with(old, func(v *Version) { v.DeleteMarker = true }),
			Verdict{Remove, at("2024-03-04T00:00:00Z"), "r"}},

		{"lone marker", []*Rule{{Id: "r", Enabled: true, ExpireDeleteMarker: &yes}}, marker, Verdict{RemoveMarker, at(made), "r"}},
		{"marker with others", []*Rule{{Id: "r", Enabled: true, ExpireDeleteMarker: &yes}}, with(marker, func(v *Version) { v.Only = false }), Verdict{}},
		{"markers stay", []*Rule{{Id: "r", Enabled: true, ExpireDeleteMarker: &no}}, marker, Verdict{}},
		{"markers age", []*Rule{days(1)}, marker, Verdict{RemoveMarker, at("2024-03-03T00:00:00Z"), "r"}},
		{"markers are not for objects", []*Rule{{Id: "r", Enabled: true, ExpireDeleteMarker: &yes}}, current, Verdict{}},
	} {
		got := Judge(&Config{Rules: c.rules}, &c.v, Calendar{})
		if got.Action != c.want.Action {
			t.Errorf("%s: action %v, want %v", c.name, got.Action, c.want.Action)
		}
		if !got.Due.Equal(c.want.Due) {
			t.Errorf("%s: due at %v, want %v", c.name, got.Due, c.want.Due)
		}
		if got.Rule != c.want.Rule {
			t.Errorf("%s: rule %q, want %q", c.name, got.Rule, c.want.Rule)
		}
	}
}

func TestAbortDue(t *testing.T) {
	c := &Config{Rules: []*Rule{
		{Id: "off", AbortUploadDays: 1},
		{Id: "all", Enabled: true, AbortUploadDays: 7},
		{Id: "tmp", Enabled: true, AbortUploadDays: 2, Prefix: "tmp/"},
		{Id: "other", Enabled: true, ExpireDays: 1},
	}}
	for key, want := range map[string]struct{ due, rule string }{
		"a":     {"2024-03-09T00:00:00Z", "all"},
		"tmp/a": {"2024-03-04T00:00:00Z", "tmp"},
	} {
		due, rule := AbortDue(c, key, at(made), Calendar{})
		if !due.Equal(at(want.due)) {
			t.Errorf("%s: due at %v, want %s", key, due, want.due)
		}
		if rule != want.rule {
			t.Errorf("the rule for %s: got %v, want %v", key, rule, want.rule)
		}
	}
	if due, _ := AbortDue(&Config{}, "a", at(made), Calendar{}); !due.IsZero() {
		t.Errorf("without rules: %v", due)
	}
}

func TestAsksTags(t *testing.T) {
	c := &Config{Rules: []*Rule{{Id: "r", Enabled: true, ExpireDays: 1, Prefix: "a/", Tags: map[string]string{"k": "v"}}}}
	for key, want := range map[string]bool{"a/x": true, "b/x": false} {
		if got := AsksTags(c, &Version{Key: key}); got != want {
			t.Errorf("%s: %v", key, got)
		}
	}
}

func TestDocument(t *testing.T) {
	c := &Config{TransitionMinimum: "varies_by_storage_class", Rules: []*Rule{
		{Id: "one", Enabled: true, ExpireDays: 3, NoncurrentDays: 4, NoncurrentKeep: 5, AbortUploadDays: 6,
			Prefix: "p", HasFilterPrefix: true, FilterAnd: true, Tags: map[string]string{"k": "v"}, LargerThan: size(0), SmallerThan: size(9)},
		{Id: "two", ExpireDateNs: at("2030-01-01T00:00:00Z").UnixNano(), V1Prefix: true},
		{Id: "three", ExpireDeleteMarker: &no},
	}}
	b, err := Encode(c)
	if err != nil {
		t.Fatal(err)
	}
	got, err := Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	if !proto.Equal(got, c) {
		t.Errorf("got %+v\nwant %+v", got, c)
	}
	if _, err := Decode([]byte{0xFF}); err == nil {
		t.Error("no error for a broken document")
	}
}

func TestVersionPrefix(t *testing.T) {
	rule := func(prefix string) *Rule { return &Rule{Enabled: true, ExpireDays: 1, Prefix: prefix} }
	for _, c := range []struct {
		rules []*Rule
		want  string
		some  bool
	}{
		{nil, "", false},
		{[]*Rule{{Enabled: true, AbortUploadDays: 1}}, "", false},
		{[]*Rule{{ExpireDays: 1}}, "", false},
		{[]*Rule{rule("a/b")}, "a/b", true},
		{[]*Rule{rule("a/b"), rule("a/c"), {Enabled: true, AbortUploadDays: 1}}, "a/", true},
		{[]*Rule{rule("a/b"), {Enabled: true, NoncurrentDays: 1}}, "", true},
		{[]*Rule{rule("é"), rule("è")}, "", true}, // their first bytes are equal, but not their characters
	} {
		got, some := VersionPrefix(&Config{Rules: c.rules})
		if got != c.want {
			t.Errorf("%v: got the prefix %q, want %q", c.rules, got, c.want)
		}
		if some != c.some {
			t.Errorf("%v: got some = %t, want %t", c.rules, some, c.some)
		}
	}
}
