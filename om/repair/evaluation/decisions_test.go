package evaluation

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/om/fleet"
	"github.com/mini-ozone/mini-ozone/proto/dnpb"
	"github.com/mini-ozone/mini-ozone/proto/ompb"
)

// decision is a container, and the whole verdict that om/repair/DESIGN.md calls for. Most rows differ from the first
// of their group in one input, so that each condition of a decision has a row in which it alone matters.
type decision struct {
	// copies lists the replicas and shards in the words of parse, with commas in between. "2+1#0" marks a shard, and
	// "compared" and "partial" set those fields.
	copies string
	with   string // the settings of the container, see decision.container
	want   string // see describe
}

func schemeNamed(t *testing.T, name string) (s ompb.Scheme) {
	if _, err := fmt.Sscanf(name, "%d+%d", &s.Data, &s.Parity); err != nil {
		t.Fatalf("the scheme %q: %v", name, err)
	}
	return s
}

func parseCopy(t *testing.T, text string) (sh Shard) {
	var words []string
	var compared, partial, quarantined bool
	for word := range strings.FieldsSeq(text) {
		scheme, number, isShard := strings.Cut(word, "#")
		switch {
		case isShard:
			sh.Encoding = schemeNamed(t, scheme).Encoding()
			sh.Number = int(number[0] - '0')
		case word == "compared":
			compared = true
		case word == "partial":
			partial = true
		case word == "quarantined":
			quarantined = true
		default:
			words = append(words, word)
		}
	}
	sh.Replica = parse(t, strings.Join(words, " "))
	if !slices.Contains(words, "free=1") {
		sh.Node.Free = 1 << 30
	}
	sh.Compared = compared || sh.Verified
	sh.Partial = partial
	if quarantined {
		sh.Report.Quarantined = 1
	}
	return sh
}

// container returns a closed container with blocks, which has the scheme that it should have.
func (d decision) container(t *testing.T) Container {
	c := closedContainer(t)
	c.SuspicionHasLasted = true
	c.MaintenanceMinimum = 2
	for text := range strings.SplitSeq(d.copies, ",") {
		held := parseCopy(t, text)
		if held.Member {
			c.Info.Nodes = append(c.Info.Nodes, held.Node.ID)
		}
		switch {
		case held.Encoding == nil:
			c.Replicas = append(c.Replicas, held.Replica)
		case held.Member:
			c.Info.Encoding = held.Encoding
			c.Shards = append(c.Shards, held)
		default:
			c.Strays = append(c.Strays, held)
		}
	}
	c.Goal = Goal{Scheme: c.Scheme(), Fits: true}
	settings := map[string]func(){
		"open":       func() { c.Info.State = dnpb.ContainerState_OPEN },
		"closing":    func() { c.Info.State = dnpb.ContainerState_CLOSING },
		"fenced":     func() { c.Info.Fenced = true },
		"preserved":  func() { c.Info.Preserved = true },
		"one":        func() { c.Factor = 1 },
		"unlisted":   func() { c.HasListedBlocks = false },
		"unsettled":  func() { c.SuspicionHasLasted = false },
		"arriving":   func() { c.Arriving = 1 },
		"incomplete": func() { c.Incomplete = true },
		"checking":   func() { c.Checking = true },
		"unrepaired": func() { c.Unrepaired = true },
		"lost":       func() { c.HasLostBlocks = true },
		"fruitless":  func() { c.Fruitless = true },
		"rebuilding": func() { c.Rebuilding = []int{2} },
		"spread":     func() { c.LeastExposure = 0 },
		"replicas":   func() { c.Goal.Scheme = ompb.Scheme{} },
		"unknown":    func() { c.Goal.Unknown = true },
		"more":       func() { c.Goal.WantsRedundancy = true },
		"awaiting":   func() { c.Goal.AwaitsReports = true },
		"full":       func() { c.Goal.Fits = false },
		"recent":     func() { c.Goal.RecentlyClosed = true },
		"converting": func() { c.Goal.Converting = true },
	}
	c.LeastExposure = 1 << 30
	for word := range strings.FieldsSeq(d.with) {
		if set := settings[word]; set != nil {
			set()
		} else {
			c.Goal.Scheme = schemeNamed(t, word)
		}
	}
	return c
}

// describe returns the health, what else the verdict says, and after a colon the actions.
func describe(v Verdict) string {
	words := strings.Fields(string(v.Health))
	if v.Degraded {
		words = append(words, "degraded")
	}
	if v.LostWhileOpen {
		words = append(words, "lost")
	}
	if v.Waits != "" {
		words = append(words, "waits="+string(v.Waits))
	}
	if v.NeedsFence {
		words = append(words, "needs-fence")
	}
	var actions []string
	for _, a := range v.Actions {
		text := a.String()
		if a.Kind == Discard || (a.Kind == Rebuild && !a.Safer) {
			text += fmt.Sprint(" #", a.Shard)
		}
		if a.Kind == Switch || a.Kind == Encode {
			text += fmt.Sprintf(" %d+%d [%s]", a.Encoding.GetData(), a.Encoding.GetParity(), strings.Join(a.Nodes, ","))
		}
		actions = append(actions, text)
	}
	slices.Sort(actions)
	return strings.TrimSuffix(strings.Join(words, " ")+": "+strings.Join(actions, "; "), ": ")
}

func wantDecisions(t *testing.T, decisions []decision) {
	t.Helper()
	for _, d := range decisions {
		if got := describe(Evaluate(d.container(t))); got != d.want {
			t.Errorf("%s (%s):\n got %s\nwant %s", d.copies, d.with, got, d.want)
		}
	}
}

// The beginnings of lists of copies. A row can add words to the last copy.
const (
	replicas       = "a, b, c"
	provenReplicas = "a verified, b verified, c verified"
	shards         = "a 2+1#0, b 2+1#1, c 2+1#2"
	provenShards   = "a 2+1#0 verified, b 2+1#1 verified, c 2+1#2 verified"
	newShards      = "x 2+1#0 extra compared, y 2+1#1 extra compared, z 2+1#2 extra"
	newReplicas    = "x extra verified, y extra verified, z extra"
)

func TestRepairsOfShards(t *testing.T) {
	const twoParity = "a 2+2#0, b 2+2#1, c 2+2#2 maintenance, d 2+2#3"
	const crowded = "a 2+1#0 rack=r/m, b 2+1#1 rack=r/m, c 2+1#2 rack=r/m"
	const proven = "a 2+1#0 verified, b 2+1#1 verified, c 2+1#2"
	wantDecisions(t, []decision{
		{shards, "", "HEALTHY"},
		{shards + " unknown", "", "HEALTHY"},
		{shards + " stale", "", "HEALTHY"},
		{shards + " open", "", "HEALTHY: close c"},
		{shards + " open busy", "", "HEALTHY"},
		{shards + " closed=2", "", "HEALTHY: repair a; repair b; repair c"},
		{shards + " partial", "", "HEALTHY: repair a; repair b; repair c"},
		{shards + " partial", "lost", "HEALTHY"},
		{"a 2+1#0 verified, b 2+1#1, c 2+1#2 partial", "", "HEALTHY"},

		// A shard is rebuilt where it is a stray, else on its own node, else on another one.
		{shards + " dead", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{shards + " dead", "rebuilding", "UNDER_REPLICATED degraded"},
		{shards + " unhealthy", "", "UNDER_REPLICATED degraded: rebuild c #2"},
		{shards + " lacking", "", "UNDER_REPLICATED degraded: rebuild c #2"},
		{shards + " lacking", "unsettled", "UNDER_REPLICATED degraded"},
		{shards + " lacking spoilt", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{shards + " lacking stale", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{shards + " lacking decommissioning", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{shards + " lacking free=1", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{proven + " dead, x 2+1#2 extra", "", "UNDER_REPLICATED degraded: rebuild x for c #2"},
		{proven + " dead, x 2+1#1 extra", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{proven + " dead, x 2+2#2 extra", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{proven + " dead, a 2+1#2 extra", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{proven + " dead, x 2+1#2 extra busy", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{proven + " dead, x 2+1#2 extra spoilt", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{proven + " dead, x 2+1#2 extra stale", "", "UNDER_REPLICATED degraded: rebuild for c #2"},
		{proven + " dead, x 2+1#2 extra maintenance", "", "UNDER_REPLICATED degraded: rebuild for c #2"},

		// With fewer shards than a read needs, nothing is ordered.
		{"a 2+1#0, b 2+1#1 dead, c 2+1#2 dead", "", "MISSING degraded"},
		{"a 2+1#0, b 2+1#1 dead, c 2+1#2 dead, x 2+1#0 extra", "", "MISSING degraded"},
		{"a 2+1#0, b 2+1#1 dead, c 2+1#2 dead, x 2+2#1 extra", "", "MISSING degraded"},
		{"a 2+1#0, b 2+1#1 dead maintenance, c 2+1#2 dead maintenance", "", "MISSING degraded"},
		{"a 2+1#0, b 2+1#1 unknown, c 2+1#2 dead", "", "UNDER_REPLICATED degraded"},
		{"a 2+1#0, b 2+1#1 unhealthy, c 2+1#2 dead", "", "UNHEALTHY degraded: rebuild b #1; rebuild for c #2"},

		// Nodes out of service.
		{shards + " decommissioning", "", "UNDER_REPLICATED: rebuild for c #2"},
		{shards + " decommissioning unknown", "", "UNDER_REPLICATED"},
		{shards + " decommissioned", "", "UNDER_REPLICATED: rebuild for c #2"},
		{shards + " maintenance", "", "HEALTHY"},
		{shards + " maintenance dead", "", "HEALTHY"},
		{shards + " maintenance lacking", "", "UNDER_REPLICATED degraded: rebuild c #2"},
		{twoParity, "", "HEALTHY"},
		{twoParity + " entering", "", "UNDER_REPLICATED: rebuild for c #2"},
		{"a 2+2#0 dead, b 2+2#1, c 2+2#2 maintenance, d 2+2#3 entering", "",
			"UNDER_REPLICATED degraded: rebuild for a #0; rebuild for c #2"},

		// A shard moves to a safer place only while nothing else is wrong.
		{crowded, "spread", "MIS_REPLICATED: rebuild to a safer domain"},
		{crowded, "", "HEALTHY"},
		{crowded, "spread rebuilding", "HEALTHY"},
		{crowded + " stale", "spread", "HEALTHY"},
		{crowded + " maintenance", "spread", "HEALTHY"},
	})
}

func TestWhenAConversionBegins(t *testing.T) {
	const wide = "a 2+2#0, b 2+2#1, c 2+2#2 dead, d 2+2#3"
	const rebuilds = "rebuild for c #2; rebuild for d #3"
	wantDecisions(t, []decision{
		{replicas, "2+1", "HEALTHY waits=turn: encode 2+1 [,,]"},
		{replicas, "2+1 preserved", "HEALTHY"},
		{replicas, "2+1 awaiting", "HEALTHY waits=turn"},
		{replicas, "2+1 converting", "HEALTHY waits=turn"},
		{replicas, "2+1 recent", "HEALTHY waits=turn"},
		{replicas, "2+1 full", "HEALTHY waits=datanodes"},
		{replicas, "2+1 lost", "HEALTHY waits=repair"},
		{replicas, "2+1 checking", "HEALTHY waits=repair"},
		{replicas, "2+1 arriving", "HEALTHY waits=repair"},
		{replicas, "2+1 open", "waits=close"},
		{replicas, "open", ""},
		{"a blocks=0, b blocks=0, c blocks=0", "2+1 open", ""},
		{replicas, "unknown", "HEALTHY waits=turn"},
		{shards, "unknown", "HEALTHY"},
		{replicas + " busy", "2+1", "HEALTHY waits=repair"},
		{replicas + " closed=2", "2+1 unsettled", "HEALTHY waits=repair"},
		{replicas + " dead", "2+1", "UNDER_REPLICATED waits=repair: copy for c"},
		{replicas + ", d dead", "2+1", "HEALTHY waits=repair: remove d"},

		// What an earlier attempt has left is used, even if there is no space for a fresh start.
		{provenReplicas + ", x 2+1#1 extra", "2+1 full", "HEALTHY waits=turn: encode 2+1 [,x,]"},
		{provenReplicas + ", x 2+1#1 extra spoilt", "2+1 full", "HEALTHY waits=datanodes"},
		{provenReplicas + ", x 2+2#1 extra", "2+1 full", "HEALTHY waits=datanodes: discard x #1"},
		{provenReplicas + ", x 2+1#1 extra, y 2+1#1 extra compared", "2+1", "HEALTHY waits=turn: encode 2+1 [,y,]"},
		{provenReplicas + ", x 2+1#1 extra, x 2+1#2 extra", "2+1", "HEALTHY waits=turn: encode 2+1 [,x,]"},

		// Before the fence, a block that om does not list yet must be readable too.
		{wide, "2+1", "UNDER_REPLICATED degraded waits=turn: encode 2+1 [,,]; rebuild for c #2"},
		{wide + " dead", "2+1", "UNDER_REPLICATED degraded waits=repair needs-fence: " + rebuilds},
		{wide + " dead", "2+1 full", "UNDER_REPLICATED degraded waits=repair: " + rebuilds},
		{wide + " dead", "2+1 fenced", "UNDER_REPLICATED degraded waits=turn: encode 2+1 [,,]; " + rebuilds},
		{"a 2+1#0, b 2+1#1 stale, c 2+1#2 dead", "2+2 fenced rebuilding", "UNDER_REPLICATED degraded waits=repair"},
		{"a 2+1#0, b 2+1#1 lacking, c 2+1#2 dead", "2+2 fenced", "MISSING degraded waits=repair"},

		// Back to replicas.
		{shards, "replicas", "HEALTHY waits=turn: copy; copy; copy"},
		{shards, "replicas arriving", "HEALTHY waits=turn: copy; copy"},
		{shards, "replicas full", "HEALTHY waits=datanodes"},
		{provenShards + ", x extra", "replicas full", "HEALTHY waits=turn: copy; copy; copy x"},
		{provenShards + ", x extra spoilt", "replicas", "HEALTHY waits=turn: copy; copy; copy"},
		{provenShards + ", x extra verified", "replicas", "HEALTHY waits=turn: copy; copy"},
		{provenShards + ", x extra, y extra", "replicas one", "HEALTHY waits=turn: copy x"},

		// From one replica to three.
		{"a", "one more", "HEALTHY: switch 0+0 [a]"},
		{"a", "one more awaiting", "HEALTHY"},
		{"a open", "one more open", ": close"},
		{"a dead", "one more open", "MISSING lost: close"},
	})
}

func TestWhenAConversionEnds(t *testing.T) {
	const toShards = provenReplicas + ", " + newShards
	const toReplicas = provenShards + ", " + newReplicas
	wantDecisions(t, []decision{
		{toShards + " compared", "2+1", "HEALTHY waits=turn: switch 2+1 [x,y,z]"},
		{toShards + " compared", "2+1 awaiting", "HEALTHY waits=turn"},
		{toShards + " compared", "2+1 preserved", "HEALTHY"},
		{toShards + " compared 2+2#2", "2+1 converting", "HEALTHY waits=turn: discard z #2"},
		{provenShards + ", " + newShards + " compared", "", "HEALTHY: discard x #0; discard y #1; discard z #2"},
		{toShards, "2+1 converting", "HEALTHY waits=turn"},
		{toReplicas + " verified", "replicas", "HEALTHY waits=turn: switch 0+0 [x,y,z]"},
		{toReplicas + " verified", "replicas awaiting", "HEALTHY waits=turn"},
		{toReplicas + " compared", "replicas converting", "HEALTHY waits=turn"},
		{toReplicas + " verified quasi", "replicas converting", "HEALTHY waits=turn"},
		{toShards + " compared busy", "2+1 converting", "HEALTHY waits=turn"},
		{toShards + " compared spoilt", "2+1 converting", "HEALTHY waits=turn"},
	})
	flaws := "stale dead open unhealthy entering maintenance decommissioning decommissioned"
	for flaw := range strings.FieldsSeq(flaws) {
		wantDecisions(t, []decision{
			{toShards + " compared " + flaw, "2+1 converting", "HEALTHY waits=turn"},
			{toReplicas + " verified " + flaw, "replicas converting", "HEALTHY waits=turn"},
		})
	}
}

// After a restore of om, the metadata may name copies that a later conversion has deleted.
func TestWhichCopiesRescueAContainer(t *testing.T) {
	const goneReplicas = "a lacking, b lacking, c lacking, x 2+1#0 extra, y 2+1#1 extra"
	const goneShards = "a 2+1#0, b 2+1#1 lacking, c 2+1#2 lacking, x extra"
	wantDecisions(t, []decision{
		{goneReplicas, "", "MISSING: switch 2+1 [x,y,]"},
		{goneReplicas + " busy", "", "MISSING"},
		{goneReplicas + " stale", "", "MISSING"},
		{goneReplicas + " unhealthy", "", "MISSING"},
		{"a unhealthy busy, x 2+1#0 extra, y 2+1#1 extra", "one", "UNHEALTHY: switch 2+1 [x,y,]"},
		{goneShards, "", "MISSING degraded: switch 0+0 [x]"},
		{goneShards + " busy", "", "MISSING degraded"},
		{goneShards + " unhealthy", "", "MISSING degraded"},
		{goneShards + " blocks=4", "", "MISSING degraded"},
		{goneShards + " blocks=4, y extra blocks=4", "", "MISSING degraded: switch 0+0 [x,y]"},
		{goneShards + " blocks=4, y extra blocks=4 closed=2", "", "MISSING degraded"},
		{goneShards + " blocks=0, y extra blocks=0", "", "MISSING degraded"},
		{"a 2+1#0, b 2+1#1 dead, c 2+1#2 dead, x 2+2#0 extra, y 2+2#1 extra", "lost",
			"MISSING degraded: switch 2+2 [x,y,,]"},

		// Members that lack some blocks give way only to shards that have more.
		{provenReplicas + ", x 2+1#0 extra blocks=6, y 2+1#1 extra blocks=6", "lost", "HEALTHY: switch 2+1 [x,y,]"},
		{provenReplicas + ", x 2+1#0 extra, y 2+1#1 extra", "lost", "HEALTHY"},
		{provenReplicas + ", x 2+1#0 extra, y 2+1#1 extra, z 2+1#2 extra blocks=6 unhealthy", "lost", "HEALTHY"},
		{provenShards + ", x extra blocks=6", "lost", "HEALTHY"},
	})
}

func TestWhichLeftoversAreDeleted(t *testing.T) {
	const stray = ", x 2+2#1 extra"
	wantDecisions(t, []decision{
		{provenShards + ", x extra", "", "HEALTHY: delete x"},
		{provenShards + ", x extra maintenance", "", "HEALTHY"},
		{provenShards + stray, "", "HEALTHY: discard x #1"},
		{provenShards + stray + " quarantined", "", "HEALTHY: discard x #1"},
		{provenShards + stray + " dead", "", "HEALTHY"},
		{provenShards + stray + " maintenance", "", "HEALTHY"},
		{"a 2+1#0 compared, b 2+1#1 compared, c 2+1#2 compared partial" + stray, "unsettled", "HEALTHY"},
		{provenShards + ", x extra", "2+2 converting", "HEALTHY waits=turn: delete x"},
		{provenReplicas + stray, "", "HEALTHY: discard x #1"},
		{provenReplicas + ", x extra", "", "HEALTHY: delete x"},
		{provenReplicas + ", x extra busy", "", "HEALTHY"},

		// The members must be sound, and compared with om's list.
		{shards + stray, "", "HEALTHY: repair a; repair b; repair c"},
		{replicas + stray, "", "HEALTHY: repair a; repair b; repair c"},
		{"a" + stray, "one", "HEALTHY: repair a"},
		{"a compared" + stray, "one", "HEALTHY: repair a"},
		{"a verified" + stray, "one", "HEALTHY: discard x #1"},
		{provenShards + " stale" + stray, "", "HEALTHY"},
		{provenShards + " maintenance" + stray, "", "HEALTHY"},
		{provenReplicas + " stale" + stray, "", "HEALTHY"},
		{provenReplicas + ", d unknown" + stray, "", "HEALTHY: discard x #1"},
		{provenReplicas + ", d unknown, x extra", "", "HEALTHY: delete x"},
		{"a compared, b compared, c compared partial" + stray + ", y extra", "unsettled", "HEALTHY"},

		// A leaving member does not hold up deletions, but keeps the stray that can replace it.
		{provenShards + " decommissioning" + stray, "rebuilding", "UNDER_REPLICATED: discard x #1"},
		{provenShards + " decommissioning, x 2+1#2 extra", "rebuilding", "UNDER_REPLICATED"},
		{provenShards + " decommissioning, a 2+1#2 extra", "rebuilding", "UNDER_REPLICATED: discard a #2"},
		{provenShards + ", x 2+1#2 extra", "", "HEALTHY: discard x #2"},
		{provenShards + stray + ", y extra", "unknown", "HEALTHY"},
	})
	for _, doubt := range []string{"preserved", "incomplete", "unrepaired", "lost"} {
		wantDecisions(t, []decision{
			{provenShards + stray + ", y extra", doubt, "HEALTHY"},
			{provenReplicas + stray + ", y extra", doubt, "HEALTHY"},
		})
	}
}

// om lists no blocks of these containers, but a reader or a slow writer may need some.
func TestWhatEmptyContainersKeep(t *testing.T) {
	const oneWithBlocks = "a 2+1#0, b 2+1#1 lacking, c 2+1#2"
	const empty = "a lacking, b lacking, c lacking"
	const dropped = "EMPTY: switch 0+0 [a]"
	wantDecisions(t, []decision{
		{shards, "unlisted", "HEALTHY"},
		{shards, "unlisted fruitless", "EMPTY"},
		{shards, "unlisted fenced", "EMPTY: repair a; repair b; repair c"},
		{provenShards + ", x extra", "unlisted fenced", "EMPTY"},
		{oneWithBlocks + " lacking", "unlisted", dropped},
		{oneWithBlocks + " lacking, x extra", "unlisted fenced", dropped},
		{oneWithBlocks + " blocks=0", "unlisted", dropped},
		{oneWithBlocks + " unknown", "unlisted", "EMPTY"},
		{oneWithBlocks + " open blocks=0", "unlisted", "EMPTY: close c"},
		{oneWithBlocks + " dead", "unlisted", "EMPTY"},
		{oneWithBlocks + " dead", "unlisted fenced", dropped},
		{oneWithBlocks + " dead", "unlisted preserved", "EMPTY"},
		{oneWithBlocks + " dead decommissioning", "unlisted", "EMPTY"},
		{oneWithBlocks + " dead decommissioning", "unlisted preserved", dropped},
		{oneWithBlocks + " unhealthy blocks=0 decommissioning", "unlisted preserved", "EMPTY"},

		{empty + ", x 2+1#0 extra", "unlisted fenced", "EMPTY: discard x #0"},
		{empty + ", x 2+1#0 extra", "unlisted fenced 2+1", "EMPTY: discard x #0"},
		{empty + ", x 2+1#0 extra", "unlisted", "EMPTY"},
		{empty + ", x 2+1#0 extra quarantined", "unlisted fenced", "EMPTY"},
		{empty + ", x extra blocks=0", "unlisted fenced", "EMPTY: delete x"},
		{empty + ", x extra blocks=0", "unlisted", "EMPTY"},
		{empty + ", d open blocks=0", "unlisted", "EMPTY: close d"},
		{empty + ", d blocks=0", "unlisted fenced", "EMPTY"},
		{empty + ", d unknown decommissioning", "unlisted fenced", "EMPTY"},
		{empty + ", d dead maintenance", "unlisted fenced", "EMPTY"},
		{empty + ", d dead", "unlisted preserved", "EMPTY"},
		{empty + ", d dead decommissioning", "unlisted preserved", "EMPTY: remove d"},
	})
}

func TestLossesOfReplicas(t *testing.T) {
	const backup = ompb.BackupNode + " decommissioning"
	wantDecisions(t, []decision{
		{"a open, b open, c dead", "closing", "lost"},
		{"a open, b open, c dead", "closing unlisted", ""},
		{"a open, b open, c open", "open incomplete", "lost: close"},
		{"a open, b open, c lacking", "open unlisted", ": close"},
		{"a open, b open blocks=0, c lacking", "open unlisted", ": close"},
		{"a lacking, b lacking, c lacking", "open", "lost: close"},
		{"a dead, b dead, c dead", "closing unlisted", ""},
		{"a dead, b dead, c dead, x open extra", "closing", "lost"},
		{"a dead, b dead, c unknown", "closing", "lost"},

		{replicas + ", d dead maintenance", "", "HEALTHY"},
		{replicas + ", d, e maintenance", "", "OVER_REPLICATED"},
		{replicas + ", d, e stale", "", "OVER_REPLICATED"},
		{replicas + ", d", "arriving", "HEALTHY"},
		{replicas + ", d, e dead", "", "HEALTHY: remove e"},
		{replicas + " lacking maintenance", "", "UNDER_REPLICATED: copy; repair c"},
		{replicas + " lacking decommissioning", "", "UNDER_REPLICATED: copy for c"},
		{replicas + " unhealthy", "unsettled", "UNDER_REPLICATED: repair c"},
		{"a, b dead decommissioning, c decommissioning", "", "UNDER_REPLICATED: copy for b; copy for c"},
		{"a, b dead maintenance, c dead", "", "UNDER_REPLICATED: copy for c"},
		{"a unhealthy, b unhealthy", "unlisted", "UNHEALTHY: copy; repair a; repair b"},
		{"a unhealthy busy, x extra unknown", "one", "UNHEALTHY"},

		// A container that is only in the backup.
		{backup, "", "UNDER_REPLICATED: copy for " + ompb.BackupNode},
		{backup, "arriving", "UNDER_REPLICATED"},
		{backup, "unknown", "UNDER_REPLICATED waits=turn"},
		{backup, "2+1", "UNDER_REPLICATED waits=turn: encode 2+1 [,,]"},
		{backup, "2+1 lost", "UNDER_REPLICATED waits=repair: copy for " + ompb.BackupNode},
		{backup + " stale", "", "UNDER_REPLICATED"},
		{backup + " unhealthy", "", "UNHEALTHY"},
		{backup + " quasi", "arriving", "UNDER_REPLICATED"},
		{ompb.BackupNode + " maintenance", "2+1", "UNDER_REPLICATED waits=repair"},
	})
}

// A shard on a leaving node is given up without a rebuild only if it is known to have no block.
func TestWhichShardMayLeave(t *testing.T) {
	for shard, want := range map[string]bool{
		"a decommissioning lacking":            true,
		"a decommissioning blocks=0":           true,
		"a blocks=0":                           false,
		"a decommissioning":                    false,
		"a decommissioning unknown":            false,
		"a decommissioning blocks=0 dead":      false,
		"a decommissioning blocks=0 open":      false,
		"a decommissioning blocks=0 unhealthy": false,
	} {
		if got := parseCopy(t, shard).MayLeave(); got != want {
			t.Errorf("%s: may leave: got %v, want %v", shard, got, want)
		}
	}
}

func TestFailureDomainsLeaveOutDeadNodesAndSurplusCopies(t *testing.T) {
	for _, copies := range []string{
		"a rack=a, b rack=b dead, c rack=c, x rack=x extra",
		"a 2+1#0 rack=a, b 2+1#1 rack=b dead, c 2+1#2 rack=c, x 2+1#0 rack=x extra",
	} {
		c := decision{copies: copies}.container(t)
		if got, want := c.DomainsWithout("c"), []fleet.FailureDomain{{Rack: "a"}}; !slices.Equal(got, want) {
			t.Errorf("%s: without c: got the domains %v, want %v", copies, got, want)
		}
	}
}
