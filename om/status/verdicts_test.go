package status

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
	"github.com/mini-ozone/mini-ozone/internal/problems"
	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/om/repair/evaluation"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// circumstances returns, by name, the changes that a row of a table can make to the facts of a healthy cluster.
// Datanodes and oms are numbered from 1.
func circumstances(f *Facts) map[string]func() {
	f.Safety = &ompb.Safety{}
	f.Encoding = &ompb.EncodingReport{}
	f.Leaving = map[string]bool{}
	f.Silent = map[string]bool{}
	job := func(name string, late bool, failed uint64) {
		report := &ompb.JobReport{Failed: failed}
		f.Jobs = append(f.Jobs, &ompb.JobStatus{Job: name, Running: true, Late: late, Report: report})
	}
	checked := func(passed bool, findings ...*ompb.Finding) {
		f.Check = &ompb.CheckRecord{Last: &ompb.CheckReport{Passed: passed, Findings: findings}}
	}
	root := func(name string, since int64) {
		f.Gateways = append(f.Gateways, &ompb.AnnounceGateway{RootName: name, RootPasswordNs: since})
	}
	all := map[string]func(){
		"one-server":   func() { f.IsMultiDiskServer = true },
		"machines":     func() { f.IsServerCluster = true },
		"same-machine": func() { f.Datanodes[1].Node.Host = "dn1" },
		"development":  func() { f.OmitsReminders = true },
		"one-om":       func() { f.OMs = f.OMs[:1] },
		"just-started": func() { f.JustStarted = true },
		"few-reports":  func() { f.EnoughReported = false },
		"no-datanodes": func() { f.Datanodes = nil },
		"foreign":      func() { f.Foreign = []string{"dn9"} },
		"unadopted":    func() { f.Unadopted = []string{"dn9"} },
		"not-serving":  func() { f.NotServingErr = errors.New("adopt them") },

		"lost-object":      func() { f.Missing = []string{"vol/b/k"} },
		"lost-history":     func() { f.MissingPast = []string{"vol/b/k"} },
		"lacking-key":      func() { f.LackingKeys = []string{"key"} },
		"contradiction":    func() { f.Contradictions = []string{"block 1"} },
		"mass-change":      func() { f.MassChanges = []string{"vol/b"} },
		"missing":          func() { f.Containers[string(evaluation.Missing)] = 1 },
		"unhealthy":        func() { f.Containers[string(evaluation.Unhealthy)] = 1 },
		"misplaced":        func() { f.Containers[string(evaluation.MisReplicated)] = 1 },
		"exposed":          func() { f.Encoding.Exposed = 1 },
		"without-spare":    func() { f.Encoding.WithoutSpare = 1 },
		"copies-unknown":   func() { f.Safety.Unknown = true },
		"silent-server":    func() { f.Safety.Silent = []string{"om2"} },
		"short-metadata":   func() { f.Safety.ShortMetadata = true },
		"single-copies":    func() { f.Safety.HasSingleCopies = true },
		"default-of-one":   func() { f.Replicas = 1 },
		"check-passed":     func() { checked(true) },
		"check-broken-off": func() { checked(false) },
		"check-warned":     func() { checked(false, &ompb.Finding{Severity: ompb.Finding_WARNING}) },
		"check-failed":     func() { checked(false, &ompb.Finding{Severity: ompb.Finding_ERROR}) },

		"refused":       func() { f.Refusal = ozerr.New(ozerr.Unavailable, "one machine") },
		"refused-full":  func() { f.Refusal = ozerr.New(ozerr.DiskFull, "full") },
		"freeing":       func() { f.Freeing = true },
		"undo-shortage": func() { f.UndoShortage = "dn1" },
		"undo-held":     func() { f.UndoHeld = []string{"/vol/b"} },
		"full-in-13d":   func() { f.Growth = float64(f.Usable.OnDisks) / (13 * 24 * time.Hour).Seconds() },
		"full-in-15d":   func() { f.Growth = float64(f.Usable.OnDisks) / (15 * 24 * time.Hour).Seconds() },
		"late-task":     func() { f.LateTasks = []string{"deletions"} },
		"missing-log":   func() { f.MissingLog = "/log" },
		"unpatched":     func() { f.Unpatched = true },
		"leader-clock":  func() { f.LeaderClockProblem = "ahead" },
		"unsure-date":   func() { f.DateUnconfirmed = true },
		"recovered-23h": func() { f.Recovered = now.Add(-23 * time.Hour) },
		"recovered-25h": func() { f.Recovered = now.Add(-25 * time.Hour) },

		"job":           func() { job("replication", false, 0) },
		"job-late":      func() { job("replication", true, 0) },
		"job-failed":    func() { job("replication", false, 1) },
		"backup-late":   func() { job(ompb.BackupJob, true, 0) },
		"backup-failed": func() { job(ompb.BackupJob, false, 1) },
		"restored":      func() { f.Backup = &ompb.BackupState{Restore: &ompb.RestoreInfo{}} },
		"restoring":     func() { f.Backup.Restoring = true },
		"trial":         func() { f.Backup.Trial = true },
		"paused":        func() { f.Backup.Restore.Paused = true },
		"bad-backup":    func() { f.Backup.Trouble = "access denied" },

		"history":       func() { f.HistoryBytes = 1 << 30 },
		"other-program": func() { f.OtherProgramTookSpace = true },
		"stranded":      func() { f.Usable.Stranded = f.Usable.OnDisks + 1 },
		"lacking":       func() { f.Backup.Lacking = true },
		"no-deletions":  func() { f.Check.Last.DeletionsStopped = true },
		"job-error":     func() { f.Jobs[0].Report.Error = "access denied" },
		"job-idle":      func() { f.Jobs[0].Running = false },
		"job-age":       func() { f.Jobs[0].Report.AgeNs = new(int64(time.Hour)) },
		"dead-bytes":    func() { f.Space.Datanodes.DeadBytes = 1 << 30 },

		"no-root":      func() { root("", 0) },
		"root":         func() { root("admin", 0) },
		"other-root":   func() { root("boss", 0) },
		"new-password": func() { root("admin", 1) },
	}
	for i := range f.Datanodes {
		n, om := &f.Datanodes[i], &f.OMs[i]
		disk := n.Disks[0]
		for name, change := range map[string]func(){
			"stale":  func() { n.Health = fleet.Stale },
			"dead":   func() { n.Health = fleet.Dead },
			"silent": func() { f.Silent[n.ID] = true },
			"out":    func() { f.OutOfService[n.ID] = true },
			"leaving": func() {
				f.OutOfService[n.ID] = true
				f.Leaving[n.ID] = true
			},
			"failed":      func() { disk.Failed = true },
			"second-disk": func() { n.Disks = append(n.Disks, &dnpb.Disk{Path: "/d2", Failed: true}) },
			"hanging":     func() { disk.Reason = "no answer" },
			"no-inodes":   func() { disk.Reason = dnpb.NoInodes },
			"full":        func() { n.Remaining = 0 },
			"nearly-full": func() { n.Remaining = 1 << 20 },
			"old-backup":  func() { n.OldBackup = time.Hour },
			"slow": func() {
				f.Gateways = append(f.Gateways, &ompb.AnnounceGateway{SlowDatanodes: []string{n.ID}})
			},
			"om-down":    func() { om.Reachable = false },
			"om-foreign": func() { om.Foreign = "CID-2" },
			"om-unnamed": func() { om.Configured = false },
			"om-differs": func() { om.Differs = "a row" },
			"om-clock":   func() { om.Clock = "fast" },
		} {
			all[name+n.ID] = change
		}
	}
	return all
}

func factsWith(t *testing.T, names string) *Facts {
	f := healthy()
	changes := circumstances(f)
	for name := range strings.FieldsSeq(names) {
		if changes[name] == nil {
			t.Fatalf("what is %q?", name)
		}
		changes[name]()
	}
	return f
}

// A row has all problems of its store, so it also fails if one is reported without a reason.
func TestEachInputOfAVerdict(t *testing.T) {
	type kinds = []problems.Kind
	const cleanStart = "development one-om just-started copies-unknown"
	for given, want := range map[string]kinds{
		"": nil,

		"lost-object":          {problems.ObjectsUnreadable},
		"lost-history":         {problems.HistoryUnreadable},
		"lacking-key":          {problems.EncryptionKeysMissing},
		"contradiction":        {problems.MetadataContradiction},
		"mass-change":          {problems.MassChange},
		"unhealthy":            {problems.ContainersUnreadable},
		"missing few-reports":  nil,
		"missing lost-object":  {problems.ObjectsUnreadable},
		"missing lost-history": {problems.HistoryUnreadable},
		"missing lost-history dead1": {
			problems.HistoryUnreadable, problems.ContainersUnreadable, problems.DatanodesDown,
		},
		"check-passed":     nil,
		"check-broken-off": {problems.CheckIncomplete},
		"check-warned":     {problems.CheckIncomplete},
		"check-failed":     {problems.CheckFailed},

		"exposed few-reports":             nil,
		"without-spare few-reports":       nil,
		"misplaced":                       nil,
		"misplaced machines":              {problems.ShardsConcentrated},
		"misplaced machines nearly-full1": nil,
		"exposed machines":                {problems.ShardsConcentrated},

		"stale1":                      {problems.DatanodesDown},
		"dead1 out1":                  nil,
		"dead1 silent1":               {problems.DatanodesDown},
		"dead1 one-server":            nil,
		"dead1 machines":              {problems.DatanodesDown, problems.MachinesDown},
		"dead1 machines out1":         nil,
		"dead1 machines same-machine": {problems.DatanodesDown},
		"second-disk1":                {problems.DisksFailed},
		"second-disk1 leaving1":       {problems.DisksFailed},
		"second-disk1 one-server":     nil,
		"failed1 hanging1":            {problems.DisksFailed},
		"hanging1 one-server":         nil,
		"hanging1 dead1":              {problems.DatanodesDown},
		"no-inodes1 one-server":       {problems.DisksWithoutInodes},
		"slow1":                       {problems.DisksSlow},
		"failed1 failed2":             {problems.DisksFailed, problems.WritesDegraded, problems.TooFewMetadataBackups},
		"slow1 out1":                  nil,

		"foreign no-datanodes":           {problems.OnlyForeignDatanodes, problems.SafeMode},
		"unadopted":                      {problems.DatanodesNotAdopted},
		"not-serving dead1 lost-history": {problems.MetadataNotFollowed},

		"full1":                     nil,
		"full1 full2":               {problems.StoreFull},
		"nearly-full1 nearly-full2": {problems.StoreFull},
		"full1 full2 freeing":       {problems.WritesWaitForSpace},
		"full1 out2 out3":           {problems.SafeMode},
		"out1 out2 out3":            {problems.SafeMode},
		"silent1 silent2":           {problems.DatanodesSilent, problems.WritesDegraded},
		"refused":                   {problems.SafeMode},
		"refused-full":              {problems.StoreFull},
		"refused out1 out2":         {problems.SafeMode},
		"full-in-13d":               {problems.LowSpace},
		"full-in-15d":               nil,
		"undo-shortage":             {problems.UndoWindowShrunk},
		"undo-held":                 {problems.HistoryHeld},
		"undo-held freeing":         nil,
		"undo-held silent1":         {problems.DatanodesSilent},
		"undo-held second-disk1":    {problems.DisksFailed},
		"undo-held dead1 leaving1":  {problems.HistoryHeld},

		"copies-unknown full1":               {problems.CopiesUnconfirmed, problems.DisksFull},
		"copies-unknown full1 silent-server": {problems.CopiesUnconfirmed},

		cleanStart:                    nil,
		cleanStart + " one-server":    {problems.CopiesUnconfirmed},
		cleanStart + " silent-server": {problems.CopiesUnconfirmed},
		cleanStart + " out1":          {problems.CopiesUnconfirmed},

		"one-om just-started copies-unknown":      {problems.CopiesUnconfirmed},
		"development just-started copies-unknown": {problems.CopiesUnconfirmed},
		"development one-om copies-unknown":       {problems.CopiesUnconfirmed},

		"short-metadata one-server":  nil,
		"short-metadata om-down2":    {problems.OMsDown},
		"short-metadata om-foreign2": {problems.ForeignOMs},
		"short-metadata om-unnamed2": {problems.OMsNotConfigured},
		"short-metadata om-differs2": {problems.OMsDiffer},
		"om-down2 one-server":        nil,
		"missing-log":                {problems.MetadataLogMissing},
		"old-backup1 one-server":     nil,
		"old-backup1 out1":           nil,
		"old-backup1 dead1":          {problems.DatanodesDown},
		"recovered-23h":              {problems.MetadataRecovered},
		"recovered-25h":              nil,

		"leader-clock":                       {problems.ClocksDisagree},
		"leader-clock unsure-date om-clock1": {problems.DateUnconfirmed},
		"late-task":                          {problems.TasksLate},
		"unpatched":                          {problems.UnpatchedBuild},
		"root root no-root":                  nil,
		"root other-root":                    {problems.RootCredentialsDiffer},
		"root new-password":                  {problems.RootCredentialsDiffer},

		"job":           nil,
		"job-late":      {problems.ReplicationIncomplete},
		"job-failed":    {problems.ReplicationIncomplete},
		"backup-late":   {problems.BackupIncomplete},
		"backup-failed": {problems.BackupIncomplete},

		"job job-failed backup-late": {problems.ReplicationIncomplete, problems.BackupIncomplete},

		"restored":                        nil,
		"restored paused":                 {problems.TrialRestore},
		"restored restoring":              {problems.Restoring},
		"restored restoring trial":        {problems.Restoring},
		"restored restoring paused":       {problems.Restoring, problems.TrialRestore},
		"restored restoring trial paused": {problems.TrialRestore},
		"restored restoring bad-backup":   {problems.BackupUnreadable},
	} {
		var got kinds
		for _, p := range Assess(factsWith(t, given)).Problems {
			got = append(got, problems.Kind(p.Kind))
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%q: got the problems %q, want %q", given, got, want)
		}
	}
}

// The first circumstances lead to a problem, and only with the further ones does the status have the words.
func TestEachInputOfTheWords(t *testing.T) {
	for _, test := range []struct{ given, further, words string }{
		{"check-failed", "no-deletions", "--resume-deletions"},
		{"refused-full dead-bytes check-failed", "no-deletions", "a failed check holds them back"},
		{"job-late", "job-age", "complete up to 1h0m0s ago"},
		{"job-late", "job-idle", "no gateway works on it"},
		{"job-late", "job-error", "access denied"},
		{"job-late", "job-failed", "1 failed"},
		{"job-failed", "job-late", "nothing has failed"},
		{"job-late job-idle", "job-late", "nothing has failed"},
		{"job-late job-error", "job-late", "nothing has failed"},
		{"lost-object restored", "lacking", "put good copies of them into the backup"},
		{"lost-object", "silent1", "Start the datanodes that are down, if their data still exist."},
		{"lost-object dead1", "one-server", "Mount the missing disks."},
		{"restored paused restoring", "trial", "Objects are read from the backup"},
		{"restored paused trial", "restoring", "Objects are read from the backup"},
		{"restored restoring", "trial", "ozone backup resume"},
		{"om-unnamed1", "one-om", "Only one metadata server has the metadata."},
		{"om-down1", "machines", "om1 on "},
		{"leader-clock", "om-clock2", "om2: fast"},
		{"root other-root", "new-password", "a password that was new"},
		{"full-in-13d", "history", "The history keeps 1.0 GiB"},
		{"full-in-13d", "stranded", "cannot be used"},
		{"refused-full", "full-in-13d", "At the present rate"},
		{"refused-full history", "other-program", "History is evicted only if"},
		{"refused-full other-program", "history", "History is evicted only if"},
		{"refused-full out1 out2", "one-server", "Replace both disks"},
		{"old-backup1", "failed2", "it has reported no working disk"},
	} {
		for given, want := range map[string]bool{test.given: false, test.given + " " + test.further: true} {
			status := Assess(factsWith(t, given))
			text := fmt.Sprint(status.Work)
			for _, p := range status.Problems {
				text += fmt.Sprintln(p.Meaning, p.Action, p.Items)
			}
			if got := strings.Contains(text, test.words); got != want {
				t.Errorf("%q: has %q: got %v, want %v\n%s", given, test.words, got, want, text)
			}
		}
	}
}

func TestUsedBytesLeaveOutWhatIsCopiedElsewhere(t *testing.T) {
	for given, want := range map[string]uint64{"stale1 out2": 160 << 30, "dead1": 120 << 30, "leaving1": 120 << 30} {
		if got := Assess(factsWith(t, given)).UsedBytes; got != want {
			t.Errorf("%q: got %d used bytes, want %d", given, got, want)
		}
	}
}

// A store for development omits the reminder that no disk may fail, but never the summary of a fault.
func TestWhenTheSummaryOfSafetyIsShown(t *testing.T) {
	for given, want := range map[string]bool{
		"":                           true,
		"development":                false,
		"development one-server":     true,
		"development short-metadata": true,
		"development copies-unknown": true,

		"development single-copies":                true,
		"development single-copies default-of-one": false,
	} {
		f := factsWith(t, given)
		f.Safety.Summary = "summary"
		if got := Assess(f).Safety.Summary != ""; got != want {
			t.Errorf("%q: shows the summary: got %v, want %v", given, got, want)
		}
	}
}

// Servers that are long gone must neither stay in the status, nor keep the report of a new one out.
func TestOldReportsMakeRoom(t *testing.T) {
	var reports Reports
	report := func(at time.Time, source string) {
		reports.Set(at, &ompb.ReportProblems{Source: source, Problems: []*ompb.Problem{{}}, Notes: []*ompb.Note{{}}})
	}
	for i := range maxSources + 1 {
		report(now, fmt.Sprint(i))
	}
	if got := len(reports.Current(now)); got != maxSources {
		t.Errorf("got %d problems, want %d", got, maxSources)
	}
	later := now.Add(maxReportAge)
	if got := len(reports.Notes(later)); got != 0 {
		t.Errorf("later: got %d notes, want none", got)
	}
	report(later, "new")
	if got := len(reports.Notes(later)); got != 1 {
		t.Errorf("after a new report: got %d notes, want 1", got)
	}
}
