package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/commonpb"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

var now = time.Date(2026, 12, 21, 12, 0, 0, 0, time.UTC)

// healthy returns the facts of a cluster without problems.
func healthy() *Facts {
	f := &Facts{Now: now, OutOfService: map[string]bool{}, Replicas: 3, LeastReplicas: 2, MinFree: 5 << 30, Containers: map[string]uint64{}, EnoughReported: true, WantedBackups: 3}
	for _, id := range []string{"1", "2", "3", "4"} {
		f.Datanodes = append(f.Datanodes, fleet.Status{
			ID: id, Node: &commonpb.Node{Id: id, Host: "dn" + id}, Health: fleet.Healthy, Seen: now, Capacity: 100 << 30, Remaining: 60 << 30, Used: 40 << 30,
			Disks: []*dnpb.Disk{{Path: "/d1", Capacity: 100 << 30, Remaining: 60 << 30}},
		})
		f.OMs = append(f.OMs, OM{ID: "om" + id, Joined: true, Configured: true, Reachable: true})
	}
	f.Usable = new(fleet.Estimator).Usable(fleet.Policy{Replicas: 3}, nil, f.Datanodes, 0)
	return f
}

func TestProblemsOfEncoding(t *testing.T) {
	for want, report := range map[string]*ompb.EncodingReport{
		"":                 {WaitingFor: map[string]uint64{"close": 1, "fence": 1, "turn": 1}},
		"replace the disk": {WithoutSpare: 1},
		"Add machines":     {Exposed: 1},
		"a smaller scheme": {WaitingFor: map[string]uint64{"datanodes": 1}},
	} {
		f := healthy()
		f.Encoding = report
		problems := Assess(f).Problems
		if len(problems) != min(len(want), 1) {
			t.Errorf("%v: got the problems %v, want %v", report, problems, min(len(want), 1))
		} else if want != "" && !strings.Contains(problems[0].Action, want) {
			t.Errorf("%v: action: got %q, want it to contain %q", report, problems[0].Action, want)
		}
	}
}

func TestAdviceForDisksThatAreTooSmallForBackups(t *testing.T) {
	for capacity, want := range map[uint64]string{1 << 30: "too small to at least 2.0 GiB", 2 << 30: "Free space"} {
		f := healthy()
		first, second := f.Datanodes[0].Disks[0], f.Datanodes[1].Disks[0]
		first.Capacity, first.Remaining, second.Capacity, second.Remaining = capacity, 900<<20, capacity, 900<<20
		if p := metadataCopies(f); !strings.Contains(p.GetAction(), want) {
			t.Errorf("with disks of %d bytes: %v, want %q", capacity, p, want)
		}
		first.Capacity, first.Remaining = 2<<30, 1800<<20
		if p := metadataCopies(f); p != nil {
			t.Errorf("after the remedy: %v", p)
		}
	}
}

func TestReplacedDiskIsNotCounted(t *testing.T) {
	f := healthy()
	f.OutOfService["1"] = true
	s := Assess(f)
	if s.CapacityBytes != 300<<30 {
		t.Errorf("three disks: capacity: got %v, want %v", s.CapacityBytes, 300<<30)
	}
	if s.FreeBytes != 180<<30 {
		t.Errorf("three disks: free bytes: got %v, want %v", s.FreeBytes, 180<<30)
	}
}

func TestSlowDiskIsNamed(t *testing.T) {
	f := healthy()
	for _, n := range f.Datanodes {
		n.Disks[0].BusyPercent = 90
	}
	if s := Assess(f); len(s.Problems) > 0 {
		t.Errorf("equal disks: %v", s.Problems)
	}
	slow := f.Datanodes[0].Disks[0]
	slow.Path = "/shingled"
	f.Gateways = append(f.Gateways, &ompb.AnnounceGateway{SlowDatanodes: []string{f.Datanodes[0].ID}})
	found := Assess(f).Problems
	if len(found) != 1 {
		t.Fatalf("with one slow disk: got the problems %v, want one", found)
	}
	if found[0].Count != 1 {
		t.Fatalf("got %d slow disks, want 1", found[0].Count)
	}
	if got := found[0].Items[0]; !strings.HasPrefix(got, "/shingled") {
		t.Errorf("got the slow disk %q, want /shingled", got)
	}
}

// Datanodes of one machine can share a disk, also with several directories each.
func TestSharedDiskCountsOnce(t *testing.T) {
	f := healthy()
	for i := range f.Datanodes {
		n := &f.Datanodes[i]
		n.BootID, n.Disks[0].Device = "machine1", 5
		n.Disks = append(n.Disks, &dnpb.Disk{Path: "/d2", Capacity: 100 << 30, Remaining: 60 << 30, Device: 5})
	}
	if s := Assess(f); s.CapacityBytes != 100<<30 {
		t.Errorf("one disk: capacity: got %v, want %v", s.CapacityBytes, 100<<30)
	} else if s.FreeBytes != 60<<30 {
		t.Errorf("one disk: free bytes: got %v, want %v", s.FreeBytes, 60<<30)
	}
	f.Datanodes[0].BootID, f.Datanodes[1].Disks[1].Device = "machine2", 6
	f.Datanodes[2].Disks[0].Device = 0 // unknown
	if s := Assess(f); s.CapacityBytes != 400<<30 {
		t.Errorf("four disks: capacity: got %v, want %v", s.CapacityBytes, 400<<30)
	} else if s.FreeBytes != 240<<30 {
		t.Errorf("four disks: free bytes: got %v, want %v", s.FreeBytes, 240<<30)
	}
}

// Each situation has exactly one problem, which says what to do.
func TestAssess(t *testing.T) {
	for name, c := range map[string]struct {
		spoil func(*Facts)
		want  string // part of the title; "": everything is fine
		item  string
		error bool
	}{
		"fine":              {func(*Facts) {}, "", "", false},
		"one datanode down": {func(f *Facts) { f.Datanodes[0].Health = fleet.Dead }, "1 datanode down", "dn1 (1)", false},
		"replaced datanode": {func(f *Facts) { f.Datanodes[0].Health, f.Datanodes[0].Seen = fleet.Stale, time.Time{} }, "1 datanode down", "dn1 (1) with /d1, no heartbeat since the metadata server started", false},
		"decommissioned":    {func(f *Facts) { f.Datanodes[0].Health, f.OutOfService["1"] = fleet.Dead, true }, "", "", false},
		"failed disk":       {func(f *Facts) { f.Datanodes[1].Disks = []*dnpb.Disk{{Path: "/d1", Failed: true, Reason: "I/O error"}} }, "1 disk failed", "/d1 on dn2: I/O error", false},
		"too few copies":    {func(f *Facts) { f.Safety = &ompb.Safety{ShortContainers: 7} }, "7 containers with too few copies", "", false},
		"silent datanode":   {func(f *Facts) { f.Safety = &ompb.Safety{Unknown: true, Silent: []string{"dn1"}} }, "may have too few copies", "dn1", false},
		"silent and empty":  {func(f *Facts) { f.Silent = map[string]bool{"1": true} }, "1 datanode not answering", "dn1 (1)", false},
		"replaced disk": {func(f *Facts) {
			f.Datanodes[0].Health, f.Datanodes[0].Disks[0].Failed, f.OutOfService["1"] = fleet.Dead, true, true
			f.Leaving = f.OutOfService
		}, "", "", false},
		"failed disk in maintenance": {func(f *Facts) {
			f.Datanodes[0].Health, f.Datanodes[0].Disks[0].Failed, f.OutOfService["1"] = fleet.Dead, true, true
		}, "1 disk failed", "", false},
		"silent in maintenance":           {func(f *Facts) { f.Silent, f.OutOfService["1"] = map[string]bool{"1": true}, true }, "", "", false},
		"failed write":                    {func(f *Facts) { f.Safety = &ompb.Safety{UnconfirmedContainers: 2} }, "may have too few copies", "", false},
		"all holders are away":            {func(f *Facts) { f.Safety, f.EnoughReported = &ompb.Safety{UnreadableContainers: 2}, false }, "2 containers without a reachable intact copy", "", true},
		"an om without a vote":            {func(f *Facts) { f.Safety = &ompb.Safety{ShortMetadata: true} }, "has not caught up", "", false},
		"lost container":                  {func(f *Facts) { f.Containers[string(evaluation.Missing)] = 1 }, "1 container without a reachable intact copy", "", true},
		"unreadable object":               {func(f *Facts) { f.Missing = []string{"vol/photos/cat.jpg"} }, "1 object cannot be read", "vol/photos/cat.jpg", true},
		"many unreadable":                 {func(f *Facts) { f.Missing, f.MoreMissing = []string{"a/b/c", "a/b/d"}, true }, "More than 2 objects", "a/b/c", true},
		"om down":                         {func(f *Facts) { f.OMs[2].Reachable = false }, "1 metadata server down", "om3", false},
		"om of another cluster":           {func(f *Facts) { f.OMs[2].Reachable, f.OMs[2].Foreign = false, "CID-2" }, "1 metadata server of another cluster", "om3: CID-2", false},
		"om never joined":                 {func(f *Facts) { f.OMs[2].Joined = false }, "1 metadata server down", "om3 has not joined", false},
		"om replaced":                     {func(f *Facts) { f.OMs[2].Configured, f.OMs[2].Reachable = false, false }, "1 metadata server not in the settings", "decommission -nodeid om3", false},
		"om not added":                    {func(f *Facts) { f.OMs[2].Configured = false }, "1 metadata server not in the settings", "om3 is running", false},
		"foreign datanode":                {func(f *Facts) { f.Foreign = []string{"dn9 (9): CID-2"} }, "1 datanode of another cluster", "dn9 (9): CID-2", false},
		"wrong clock":                     {func(f *Facts) { f.OMs[1].Clock = "its clock is 2 h ahead" }, "Clocks disagree", "om2: its clock", false},
		"unconfirmed date":                {func(f *Facts) { f.LeaderClockProblem, f.DateUnconfirmed = "40 days later", true }, "The date may be wrong", "40 days later", false},
		"datanode ahead":                  {func(f *Facts) { f.ClockOffsets = map[string]time.Duration{"2": 2 * time.Hour} }, "Clocks disagree", "dn2 (2) is 2h0m0s ahead of the metadata server", false},
		"datanodes behind":                {func(f *Facts) { f.ClockOffsets = map[string]time.Duration{"1": -time.Minute, "2": -time.Hour} }, "Clocks disagree", "dn1 (1) is 1m0s behind the metadata server", false},
		"follower's disk full":            {func(f *Facts) { f.OMs[1].DiskTrouble = "no inodes left" }, "1 metadata server with a full disk", "om2: no inodes left", false},
		"no inodes":                       {func(f *Facts) { f.Datanodes[1].Disks[0].Reason = "no free inodes (df -i)" }, "1 disk without free inodes", "/d1 on dn2: no free inodes", false},
		"metadata disk full":              {func(f *Facts) { f.LeaderDiskFull = true }, "disk with the metadata is full", "", true},
		"full soon":                       {func(f *Facts) { f.Growth = float64(f.Usable.OnDisks) / (24 * 3600) }, "Space is running out", "", false},
		"nearly full beside a large disk": {func(f *Facts) { f.Usable.Free = f.Usable.Capacity / 10 }, "Space is running out", "", false},
		"a repair lacks space": {func(f *Facts) {
			f.Encoding = &ompb.EncodingReport{WithoutSpare: 2, Shortfalls: []*ompb.Shortfall{{Node: "2", Bytes: 3 << 30}}}
		}, "2 containers without a spare disk", "/d1 on dn2 lacks 3.0 GiB", false},
		"full in years":            {func(f *Facts) { f.Growth = 1000 }, "", "", false},
		"different rows":           {func(f *Facts) { f.OMs[1].Differs = "it has 3 rows" }, "The metadata servers have different metadata", "om2: it has 3 rows", true},
		"damaged metadata":         {func(f *Facts) { f.OMs[1].Quarantined = []string{"/data/damaged-1 (x)"} }, "Metadata was replaced", "om2: /data/damaged-1 (x)", false},
		"old copy of the metadata": {func(f *Facts) { f.Datanodes[1].OldBackup = time.Hour }, "metadata has too few copies", "dn2 (2): its copy is 1h0m0s old", false},
		"no space for copies": {func(f *Facts) {
			f.Datanodes[0].Disks[0].Remaining, f.Datanodes[1].Disks[0].Remaining = 1000<<20, 1000<<20
		}, "metadata has too few copies", "dn1 (1): no disk has 1.0 GiB free beyond its reserve", false},
		"recovered today":  {func(f *Facts) { f.Recovered = now.Add(-time.Hour) }, "metadata was restored or recovered", "", false},
		"recovered before": {func(f *Facts) { f.Recovered = now.Add(-48 * time.Hour) }, "", "", false},
		"lost secrets":     {func(f *Facts) { f.Unreadable = []string{"alice"} }, "1 access key without a usable secret", "alice", false},
		"expiring certificate": {func(f *Facts) {
			f.Reported = []*ompb.Problem{{Severity: ompb.Problem_WARNING, Kind: "certificates-expiring", Title: "TLS certificates expire soon", Meaning: "m", Action: "a", Items: []string{"s3g1"}, Count: 1}}
		}, "TLS certificates expire soon", "s3g1", false},
		"two gateways with one problem": {func(f *Facts) {
			for _, gateway := range []string{"s3g1", "s3g2"} {
				f.Reported = append(f.Reported, &ompb.Problem{Severity: ompb.Problem_WARNING, Kind: "certificates-expiring", Title: "TLS certificates expire soon", Meaning: "m", Action: "a", Items: []string{gateway}, Count: 1})
			}
		}, "TLS certificates expire soon", "s3g1\ns3g2", false},
		"disk that hangs": {func(f *Facts) {
			f.Datanodes[1].Disks[0].Reason = "no answer"
		}, "1 disk not responding", "/d1 on dn2: no answer", false},
		"lost disk": {func(f *Facts) {
			f.Datanodes[0].Disks = append(f.Datanodes[0].Disks, &dnpb.Disk{Path: "/d2", Reason: "no such file or directory"})
			f.Datanodes[0].Disks[0].Failed, f.OMs[1].Reachable, f.IsMultiDiskServer = true, false, true
			f.Reported = []*ompb.Problem{{Severity: ompb.Problem_WARNING, Kind: "disks-lost", Title: "1 disk lost", Meaning: "m", Action: "a", Items: []string{"/disk2"}, Count: 1}}
		}, "1 disk lost", "/disk2", false},
		"space for two copies": {func(f *Facts) { f.OutOfService["1"], f.OutOfService["2"] = true, true }, "New objects get too few copies", "", false},
		"nowhere to write": {func(f *Facts) {
			for i := range f.Datanodes {
				f.Datanodes[i].Remaining, f.Datanodes[i].Capacity = 7<<20, 35<<20
			}
		}, "The store is full", "/d1 on dn4", true},
	} {
		t.Run(name, func(t *testing.T) {
			f := healthy()
			c.spoil(f)
			s := Assess(f)
			if c.want == "" {
				if len(s.Problems) > 0 {
					t.Errorf("%v", s.Problems)
				}
				return
			}
			if len(s.Problems) != 1 {
				t.Fatalf("%d problems: %v", len(s.Problems), s.Problems)
			}
			p := s.Problems[0]
			if !strings.Contains(p.Title, c.want) {
				t.Errorf("got the title %q, want %q in it", p.Title, c.want)
			}
			if !strings.Contains(strings.Join(p.Items, "\n"), c.item) {
				t.Errorf("got the items %q, want %q in them", p.Items, c.item)
			}
			if p.Meaning == "" {
				t.Errorf("got %v, want it with a meaning", p)
			}
			if p.Action == "" {
				t.Errorf("got %v, want it with an action", p)
			}
			if isError := p.Severity == ompb.Problem_ERROR; isError != c.error {
				t.Errorf("severity %v", p.Severity)
			}
			if p.Kind == "" {
				t.Errorf("a program cannot use %v: kind: got none, want one", p)
			}
			if p.Count < uint64(len(p.Items)) {
				t.Errorf("a program cannot use %v: count: got %v, want at least %v", p, p.Count, uint64(len(p.Items)))
			}
		})
	}
}

// The owner of a full server is not sent to look for lost disks, or for datanodes.
func TestFullStoreSaysThatItIsFull(t *testing.T) {
	f := healthy()
	f.IsMultiDiskServer, f.Objects = true, 1
	for i := range f.Datanodes {
		f.Datanodes[i].Remaining = 1 << 20
	}
	p := Assess(f).Problems[0]
	if p.Kind != "store-full" {
		t.Errorf("kind: got %q, want %q", p.Kind, "store-full")
	}
	if p.Action != "Add disks, or delete objects."+adviceForOtherFiles {
		t.Errorf("action: got %q, want %q", p.Action, "Add disks, or delete objects."+adviceForOtherFiles)
	}
	f.Balancing = true // the owner has added disks
	if p = Assess(f).Problems[0]; !strings.HasPrefix(p.Action, "The balancer is moving data") {
		t.Error(p)
	}
}

// Up to three disks each hold a copy of every object, so only a fourth disk gives space.
func TestAdviceForAFullStoreCountsTheDisks(t *testing.T) {
	for disks, want := range map[int]string{1: "three or more disks", 2: "two or more disks", 3: "Add disks,"} {
		f := healthy()
		f.IsMultiDiskServer, f.Datanodes = disks > 1, f.Datanodes[:disks]
		if advice := f.storeFull(nil, "").Action; !strings.Contains(advice, want) {
			t.Errorf("with %d disks: %s", disks, advice)
		}
	}
}

func TestAdviceSendsNobodyToLookForWorkingDisks(t *testing.T) {
	f := healthy()
	f.IsMultiDiskServer, f.Encoding = true, &ompb.EncodingReport{WithoutSpare: 1}
	f.Check = &ompb.CheckRecord{Last: &ompb.CheckReport{}}
	f.LateTasks = []string{"deletions"}
	for _, p := range []*ompb.Problem{containersAwaitingSpace(f), failedCheck(f), lateTasks(f)} {
		if strings.Contains(p.Action, "Mount") {
			t.Errorf("action for %v: got %q, want it without %q", p.Kind, p.Action, "Mount")
		}
		if strings.Contains(p.Action, "Start") {
			t.Errorf("action for %v: got %q, want it without %q", p.Kind, p.Action, "Start")
		}
	}
}

func TestAdviceForALostVersion(t *testing.T) {
	f := healthy()
	f.Missing, f.Space.Versioned = []string{"/s3v/photos/a"}, true
	if advice := missingObjects(f).Action; !strings.Contains(advice, "mc rm --version-id") {
		t.Error(advice)
	}
}

// One full datanode of three is enough to fill a store. Gateways can still use the blocks that they have leased.
func TestFullStoreNamesWhatIsFull(t *testing.T) {
	f := healthy()
	f.Datanodes = f.Datanodes[:3]
	f.Datanodes[1].Remaining = 1 << 20
	p := Assess(f).Problems[0]
	if p.Title != "The store is full" {
		t.Errorf("title: got %q, want %q", p.Title, "The store is full")
	}
	if got := strings.Join(p.Items, ", "); got != "/d1 on dn2" {
		t.Errorf("items: got %q, want %q", got, "/d1 on dn2")
	}
}

// A server replaces its last report, and old reports are forgotten.
func TestReports(t *testing.T) {
	var r Reports
	expiring := func(item string) *ompb.Problem {
		return &ompb.Problem{Kind: "certificates", Title: "Certificates", Items: []string{item}}
	}
	r.Set(now, &ompb.ReportProblems{Source: "a", Problems: []*ompb.Problem{expiring("old")}})
	r.Set(now, &ompb.ReportProblems{Source: "a", Problems: []*ompb.Problem{expiring("x"), {Title: "Other"}}})
	r.Set(now.Add(time.Minute), &ompb.ReportProblems{Source: "b", Problems: []*ompb.Problem{expiring("x"), expiring("y")}})
	items := func(at time.Time) (all []string) {
		for _, p := range problems.Arrange(r.Current(at)...) {
			all = append(all, p.Title+":"+strings.Join(p.Items, ","))
		}
		return all
	}
	if got := items(now); !slices.Equal(got, []string{"Certificates:x,y", "Other:"}) {
		t.Errorf("%q", got)
	}
	if got := items(now.Add(maxReportAge)); !slices.Equal(got, []string{"Certificates:x,y"}) {
		t.Errorf("later: %q", got)
	}
	r.Set(now, &ompb.ReportProblems{Source: "b"})
	if got := items(now.Add(maxReportAge)); got != nil {
		t.Errorf("in the end: %q", got)
	}
}

func TestGrowth(t *testing.T) {
	var g Growth
	for i := range 13 { // two hours
		g.Add(now.Add(time.Duration(i)*10*time.Minute), uint64(i)*600_000)
		g.Add(now.Add(time.Duration(i)*10*time.Minute+time.Second), 1<<50) // too soon after the last one
		rate := g.Rate()
		if i < 6 && rate != 0 {
			t.Errorf("bytes per second after %v samples: got %v, want 0", i+1, rate)
		}
		if i >= 6 && rate != 1000 {
			t.Errorf("bytes per second after %v samples: got %v, want 1000", i+1, rate)
		}
	}
}

func TestASingleStepIsNoGrowth(t *testing.T) {
	for _, perSecond := range []uint64{0, 1000} {
		var g Growth
		g.Add(now.Add(-time.Minute), 0) // no datanode has reported yet
		for hour := range uint64(48) {
			dump := hour / 40 << 40
			g.Add(now.Add(time.Duration(hour)*time.Hour), 1<<41+hour*3600*perSecond+dump)
		}
		if rate := g.Rate(); rate != float64(perSecond) {
			t.Errorf("%v bytes per second, want %d", rate, perSecond)
		}
	}
}

// The history covers a week with few samples, whatever its length.
func TestGrowthHistory(t *testing.T) {
	var g Growth
	if got := g.Samples(100); got != nil {
		t.Errorf("at first: %v", got)
	}
	for i := range 200_000 { // three weeks
		g.Add(now.Add(time.Duration(i)*initialSampleStep), uint64(i))
		if n := len(g.samples); n > maxSamples {
			t.Fatalf("%d samples", n)
		}
		if i == 3 || i == 5000 || i == 199_999 {
			h := g.Samples(100)
			covered := time.Duration(h[len(h)-1].TimeNs - h[0].TimeNs)
			want := min(time.Duration(i)*initialSampleStep, maxSampleAge)
			if len(h) > 100 {
				t.Errorf("after %d: got %d samples, want at most 100", i, len(h))
			}
			if least := want * 98 / 100; covered < least || covered > maxSampleAge {
				t.Errorf("after %d: the samples cover %s, want %s to %s", i, covered, least, maxSampleAge)
			}
			if lag := uint64(i) - h[len(h)-1].UsedBytes; lag > 100 {
				t.Errorf("after %d: the last sample is %d steps old, want at most 100", i, lag)
			}
		}
	}
}

func TestSafeModeBeginsBeforeSilentDatanodesAreStale(t *testing.T) {
	f := healthy()
	f.Silent = map[string]bool{"1": true, "2": true, "3": true}
	if problems := Assess(f).Problems; len(problems) != 2 {
		t.Errorf("got the problems %v, want 2", problems)
	} else if problems[1].Kind != "safe-mode" {
		t.Errorf("second problem: got %q, want %q", problems[1].Kind, "safe-mode")
	}
}

func TestAdviceNamesWhatKeepsDeletedObjects(t *testing.T) {
	f := healthy()
	f.Objects, f.Space.Versioned = 1, true
	for _, want := range []string{"old versions", "snapshots"} {
		for _, advice := range []string{f.storeFull(nil, "").Action, f.Space.AdviceForWriters(false)} {
			if !strings.Contains(advice, want) {
				t.Errorf("%q does not name %s", advice, want)
			}
		}
		f.Space.Buckets, f.Space.Datanodes.LiveBytes = []*ompb.BucketSpace{{History: 100}}, 100
	}
}

func TestLostBlocksAreNoContradiction(t *testing.T) {
	for kind, contradicts := range map[string]bool{"lost-blocks": false, "references": true} {
		f, findings := healthy(), []*ompb.Finding{{Severity: ompb.Finding_ERROR, Kind: kind}}
		f.Check = &ompb.CheckRecord{Last: &ompb.CheckReport{Findings: findings}}
		if p := failedCheck(f); strings.Contains(p.Meaning, "contradicts") != contradicts {
			t.Errorf("%s: %s", kind, p.Meaning)
		}
	}
}

func TestOwnerOfABackupIsToldToWaitForTheHealing(t *testing.T) {
	for job, heals := range map[string]bool{ompb.BackupJob: true, "replication photos": false} {
		f := healthy()
		f.Missing, f.Jobs = []string{"/s3v/photos/a"}, []*ompb.JobStatus{{Job: job}}
		if action := missingObjects(f).Action; strings.HasPrefix(action, "Delete none") != heals {
			t.Errorf("with the job %q: %s", job, action)
		}
	}
}

// Deleting the few objects of a store does not help if other files fill its disk.
func TestAdviceNamesTheFilesOfOtherPrograms(t *testing.T) {
	f := healthy()
	f.Objects = 1
	for _, dead := range []uint64{0, 100} {
		f.Space.Datanodes.DeadBytes = dead
		for _, advice := range []string{f.storeFull(nil, "").Action, f.Space.AdviceForWriters(false)} {
			if !strings.Contains(advice, "other programs") {
				t.Error(advice)
			}
		}
	}
}

func TestRunningDatanodesOutOfServiceAreNoted(t *testing.T) {
	f := healthy()
	if notes := OutOfService(f); len(notes) > 0 {
		t.Errorf("all are in service: %v", notes)
	}
	f.OutOfService = map[string]bool{"1": true, "2": true, "3": true, "4": true}
	f.Leaving = map[string]bool{"1": true, "2": true, "3": true}
	f.Left = map[string]bool{"1": true, "2": true}
	f.Datanodes[0].Health = fleet.Dead
	notes := OutOfService(f)
	if len(notes) != 2 {
		t.Fatalf("got %v, want notes about the datanodes 2 and 4", notes)
	}
	for i, want := range []string{`recommission 2".`, `recommission 4".`} {
		if !strings.HasSuffix(notes[i].Text, want) {
			t.Errorf("got the note %q, want it to end in %q", notes[i].Text, want)
		}
	}
	f.IsMultiDiskServer = true
	if notes := OutOfService(f); len(notes) != 1 {
		t.Errorf("with a removed disk: got the notes %v, want one", notes)
	} else if notes[0].Kind != "datanodes-in-maintenance" {
		t.Errorf("with a removed disk: kind of the note: got %q, want %q", notes[0].Kind, "datanodes-in-maintenance")
	}
}

// After the replacement of a machine, two of three copies may be on one machine for a while.
func TestStatusWaitsForCopiesThatCanSpread(t *testing.T) {
	f := healthy()
	f.IsServerCluster = true
	f.Encoding = &ompb.EncodingReport{}
	f.Containers[string(evaluation.MisReplicated)] = 1
	if badlySpreadContainers(f) == nil {
		t.Error("no problem, although a copy is about to move")
	}
	f.Datanodes[0].Remaining = 0
	f.Datanodes[0].Disks[0].Remaining = 0
	if p := badlySpreadContainers(f); p != nil {
		t.Errorf("the copy may have nowhere to go, but the status says: %v", p)
	}
}

func TestAdviceBeginsWithTheLargestUserOfTheDisks(t *testing.T) {
	f := healthy()
	f.Space.Buckets = []*ompb.BucketSpace{{Path: "/s3v/a", History: 100}, {History: 90}, {History: 90}}
	f.Space.Datanodes.LiveBytes = 280
	if advice := f.storeFull(nil, "").Action; !strings.Contains(advice, "purge-history --all") {
		t.Errorf("got %q, want a purge of all buckets", advice)
	}
	f.ShareOfOtherPrograms = 0.25
	advice := f.storeFull(nil, "").Action
	if want := "Other programs take about 100 GiB"; !strings.HasPrefix(advice, want) {
		t.Errorf("got %q, want %q first", advice, want)
	}
	if strings.Contains(advice, "purge-history") {
		t.Errorf("got %q, want no purge of a few bytes", advice)
	}
}

func TestSummaryOfAFaultIsNoReminder(t *testing.T) {
	f := healthy()
	f.OmitsReminders = true
	f.Safety = &ompb.Safety{Summary: "Not protected", ShortContainers: 1}
	if got := Assess(f).Safety.Summary; got != "Not protected" {
		t.Errorf("got the summary %q, want it unchanged", got)
	}
}

func TestLateJobWithoutAnErrorNamesACause(t *testing.T) {
	job := &ompb.JobStatus{Job: ompb.BackupJob, Late: true, Running: true, Report: &ompb.JobReport{}}
	if got := jobProblems(&Facts{Jobs: []*ompb.JobStatus{job}})[0].Items[0]; !strings.Contains(got, "hangs") {
		t.Errorf("got %q, want a hint at a hanging target", got)
	}
}

func TestAbsentDiskIsNoReasonToDelete(t *testing.T) {
	f := healthy()
	f.Usable.Free = 0
	f.UndoHeld = []string{"/s3v/a"}
	f.Datanodes[0].Health = fleet.Stale
	for i, p := range Assess(f).Problems {
		if i > 0 && p.Cause == "" {
			t.Errorf("one fault gives a second problem: %v", p)
		}
		if strings.Contains(p.Action, "purge") || strings.Contains(p.Action, "delete objects") {
			t.Errorf("harmful advice: %v", p)
		}
	}
}

func TestFilledDiskIsTheCauseOfDoubts(t *testing.T) {
	f := healthy()
	f.Datanodes[0].Remaining = 0
	f.Safety = &ompb.Safety{UnconfirmedContainers: 2}
	if got := Assess(f).Problems; len(got) != 2 || got[1].Cause != "disks-full" {
		t.Errorf("got %v, want the full disk and its consequence", got)
	}
}

func TestCleanStartInOpenModeShowsNoWarning(t *testing.T) {
	for name, change := range map[string]func(*Facts){
		"clean":           func(*Facts) {},
		"secure":          func(f *Facts) { f.OmitsReminders = false },
		"later":           func(f *Facts) { f.JustStarted = false },
		"absent datanode": func(f *Facts) { f.Datanodes[0].Health = fleet.Stale },
		"silent datanode": func(f *Facts) { f.Safety.Silent = []string{"dn1"} },
	} {
		f := healthy()
		f.OMs = f.OMs[:1]
		f.WantedBackups = 0
		f.OmitsReminders = true
		f.JustStarted = true
		f.Safety = &ompb.Safety{Summary: "It is unknown", Unknown: true, UnconfirmedContainers: 1}
		change(f)
		got := Assess(f)
		wantsWarning := name != "clean"
		if warns := len(got.Problems) > 0; warns != wantsWarning {
			t.Errorf("%s: got the problems %v, want a warning: %t", name, got.Problems, wantsWarning)
		}
		if warns := got.Safety.Summary != ""; warns != wantsWarning {
			t.Errorf("%s: got the summary %q, want one: %t", name, got.Safety.Summary, wantsWarning)
		}
	}
}
