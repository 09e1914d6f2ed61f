package machines

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/ozerr"
)

// topologyOf returns a topology with a machine for each letter.
func topologyOf(hosts string) (topology Topology) {
	for _, host := range hosts {
		topology = append(topology, Machine{Host: string(host), Port: 9000, Folders: []string{"/disk"}})
	}
	return topology
}

// answerOf parses "HOST TOPOLOGY PROPERTY...". Members have their oms on a, b and c.
func answerOf(text string) answer {
	words := strings.Fields(text)
	a := answer{from: Machine{Host: words[0], Port: 9000},
		Greeting: Greeting{Host: words[0], Topology: topologyOf(words[1]), Credentials: "right"}}
	for _, word := range words[2:] {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "member":
			a.Role, a.Keys = FounderRole(topologyOf("abc"), value, OM{"om1", "a"}), map[string][]byte{}
			a.Role.Host, a.Data, a.Cluster = a.Host, "/disk", value
		case "data":
			a.Data, a.Cluster = "/disk", value
		case "was":
			a.Role.Host = value
		case "om3":
			a.Role.OMs[2].Host = value
		case "disks":
			a.HasOwnDisks = true
		case "https":
			a.HTTPS = true
		case "password":
			a.Credentials = value
		case "master":
			a.MasterKeys = strings.Split(value, "")
		case "folder":
			a.Topology.Find(a.Host).Folders = []string{value}
		case "nearby":
			a.Nearby = []string{value}
		case "new":
			a.MarkedNew = true
		case "starting":
			a.Keys = nil
		case "silent":
			a.err = errors.New("silent")
		case "otherkey":
			a.err = ozerr.New(ozerr.AdminKeyRefused, "other key")
		}
	}
	return a
}

func TestDecide(t *testing.T) {
	for machines, want := range map[string]string{ // the first machine decides
		"a abc, b abc, c abc":                                         "founds",
		"b abc, a abc, c abc":                                         "waits: a is preparing",
		"a abc, b abc, c abc data=1":                                  "waits: c is preparing",
		"c abc data=1, a abc, b abc":                                  "founds",
		"a abcd, b abcd, c abcd, d abcd silent":                       "waits: no answer from d:9861",
		"a abc, b abc data=1, c abc data=2":                           "waits: /disk on b and /disk on c have data of two",
		"b abc data=1, a abc, c abc data=2":                           "waits: /disk on b and /disk on c have data of two",
		"a abc, b abc, c abcd":                                        "waits: only one of a and c has d:9000",
		"c abcd, a abc, b abc, d abcd silent":                         "refused: only one of c and a has d:9000",
		"a abc, b abc, c abc otherkey":                                "waits: a and c have different admin keys",
		"a abc, b abc otherkey, c abc otherkey":                       "refused: a and b have different admin keys",
		"a abc, b abc member=1, c abc silent":                         "starts [{om1 a}",
		"a abc, b abc member=1 starting, c abc":                       "waits: b is starting",
		"a abc, b abc member=1, c abc member=2":                       "waits: /disk on b and /disk on c have data of two",
		"a abc data=2, b abc member=1, c abc member=1":                "refused: /disk on a and /disk on b have data of two",
		"a abc folder=/typo, b abc member=1, c abc member=1":          "refused: a has only empty folders, but b knows it",
		"a abc folder=/other new, b abc member=1, c abc member=1":     "starts",
		"d abcd, a abc member=1, b abc member=1, c abc silent":        "starts",
		"d abd, a abc member=1, b abc member=1":                       "refused: only one of d and a has d:9000",
		"a abc member=1, b abc silent, c abc silent":                  "starts",
		"a abcde member=1, d abcde otherkey, e abcde otherkey":        "starts",
		"a abc member=2, b abc member=1, c abc member=1":              "refused: /disk on a and /disk on b have data of two",
		"a abc member=1 was=b, b abc silent, c abc silent":            "refused: /disk is a disk of b",
		"a abc member=1 password=new, b abc member=1, c abc member=1": "starts",
		"a abx member=1, b abx silent, x abx silent":                  "waits: the command line lacks c",
		"a abx member=1, b abx silent, x abx member=1 was=c":          "starts [{om1 a} {om2 b} {om3 x}]",

		"a abx member=1, b abx silent, x abx":                         "waits: the command line lacks c",
		"a abx member=1, b abx silent, x abx new":                     "starts [{om1 a} {om2 b} {om3 x}]",
		"a abx member=1, b abx new, x abx":                            "waits: the command line lacks c",
		"a abxy member=1, x abxy new, y abxy new":                     "waits: the command line lacks c",
		"a axy member=1, x axy new, y axy":                            "waits: the command line lacks b",
		"a abxy member=1, b abxy member=1 om3=x, y abxy new":          "starts [{om1 a} {om2 b} {om3 x}]",
		"x abx new, a abx member=1 starting, b abx member=1 om3=x":    "starts [{om1 a} {om2 b} {om3 x}]",
		"c abc member=1, a abx member=1 om3=x, b abx member=1 om3=x":  "refused: only one of c and a has c:9000",
		"c abcx member=1, a abx member=1 om3=x, b abx member=1 om3=x": "refused: c was replaced by x",

		"a abc, b abc member=1 disks, c abc silent":       "refused: a has empty folders on its system disk",
		"a abc new, b abc member=1 disks, c abc silent":   "starts",
		"a abc disks, b abc member=1 disks, c abc silent": "starts",

		"a abc nearby=/old, b abc, c abc":                 "refused: a has a store in /old, but",
		"a abc, b abc nearby=/old, c abc":                 "waits: b has a store in /old, but",
		"a abc new, b abc nearby=/old, c abc":             "waits: b has a store in /old, but",
		"a abc, b abc nearby=/old new, c abc":             "founds",
		"a abc data=1, b abc nearby=/old, c abc":          "founds",
		"a abc nearby=/old, b abc data=1, c abc":          "waits: b is preparing",
		"a abc nearby=/old, b abc member=1, c abc silent": "starts",

		"a abc master=n, b abc member=1 master=o, c abc silent":                        "waits: a and b have different master",
		"a abc, b abc member=1 master=o, c abc member=1 master=n":                      "waits: b and c have different master",
		"a abc, b abc member=1 master=o, c abc silent":                                 "starts",
		"a abc member=1 master=no, b abc member=1 master=o, c abc member=1 master=o":   "refused: a and b have different master",
		"a abc member=1 master=o, b abc member=1 master=no, c abc member=1 master=no":  "refused: a and b have different master",
		"a abc member=1 master=on, b abc member=1 master=o, c abc member=1 master=o":   "starts",
		"a abc member=1 master=no, b abc member=1 master=on, c abc member=1 master=on": "starts",
		"a abc member=1 master=n, b abc member=1 master=no, c abc member=1 master=no":  "starts",
	} {
		var answers []answer
		for machine := range strings.SplitSeq(machines, ",") {
			answers = append(answers, answerOf(machine))
		}
		got := "founds"
		switch decision, err := decide(answers[0].Greeting, answers[1:]); {
		case err != nil:
			got = "refused: " + strings.TrimPrefix(err.Error(), "INVALID_REQUEST ")
		case decision.waitsFor != "":
			got = "waits: " + decision.waitsFor
		case decision.Role != nil:
			got = fmt.Sprint("starts ", decision.Role.OMs)
		}
		if !strings.HasPrefix(got, want) {
			t.Errorf("%s\n got: %s\nwant: %s", machines, got, want)
		}
	}
}

func TestEmptyMachineTakesTheKeysThatServe(t *testing.T) {
	stale, current := answerOf("b abc member=1 master=o"), answerOf("c abc member=1 master=n")
	current.Serving, current.Keys["sse.key"] = true, []byte("new")
	decision, err := decide(answerOf("a abc").Greeting, []answer{stale, current})
	if string(decision.Keys["sse.key"]) != "new" {
		t.Errorf("%+v, %v", decision, err)
	}
}

func TestTwoMachinesDoNotReviveAPassword(t *testing.T) {
	own, companion := answerOf("a abcd member=1 password=old").Greeting, answerOf("b abcd member=1 password=old")
	for _, companion.Serving = range []bool{false, true} {
		others := []answer{companion, answerOf("c abcd member=1"), answerOf("d abcd member=1")}
		if hasOutvotedCredentials(own, others) == companion.Serving {
			t.Errorf("a wrong verdict beside a machine with Serving=%t", companion.Serving)
		}
	}
}

func TestTwoStoresAreToldApart(t *testing.T) {
	got := contradiction(answerOf("a abc data=1").Greeting, answerOf("b abc member=2"))
	if !strings.Contains(got, "the first belongs to a single server, and the second to a cluster that began on a") {
		t.Error(got)
	}
}

func TestOnlyTheMasterKeysOfAMajorityServe(t *testing.T) {
	for others, serves := range map[string]bool{
		"b abc member=1 master=o, c abc silent":            false,
		"b abc member=1 master=o, c abc master=n":          false,
		"b abc member=1 master=o, c abc member=1 master=n": true,
		"b abc member=1 master=no, c abc silent":           true,
		"b abc member=2 master=o, c abc master=o":          true,
	} {
		b, c, _ := strings.Cut(others, ",")
		err := checkMasterKeys(answerOf("a abc member=1 master=n").Greeting, []answer{answerOf(b), answerOf(c)})
		if (err == nil) != serves {
			t.Errorf("%s: got %v", others, err)
		}
	}
}

func TestMachineWithoutMasterKeysServesOnlyAmongItsLike(t *testing.T) {
	keyless := answerOf("a abc member=1")
	keyless.HasNoMasterKeys = true
	withKey := answerOf("b abc member=1 master=n")
	if checkMasterKeys(keyless.Greeting, []answer{withKey}) == nil {
		t.Error("a machine serves without the key of another")
	}
	if err := checkMasterKeys(keyless.Greeting, []answer{answerOf("b abc member=1")}); err != nil {
		t.Errorf("no machine has a key: %v", err)
	}
	keyless.Serving = true
	if err := checkMasterKeys(withKey.Greeting, []answer{keyless}); err != nil {
		t.Errorf("the first machine gets a key: %v", err)
	}
}

func TestMasterKeysInUseAreNotOutvoted(t *testing.T) {
	serving := answerOf("b abc member=1 master=o")
	serving.Serving = true
	others := []answer{serving, answerOf("c abc member=1 master=n")}
	if checkMasterKeys(answerOf("a abc member=1 master=n").Greeting, others) == nil {
		t.Error("machines serve with different keys")
	}
}

func TestNoPlainHTTPBesideHTTPS(t *testing.T) {
	for others, serves := range map[string]bool{
		"b abc member=1 https, c abc member=1 https": false,
		"b abc member=1 https, c abc silent":         false,
		"b abc member=1 https, c abc member=1":       true, // HTTPS is being turned on or off
		"b abc silent, c abc silent":                 true,
	} {
		b, c, _ := strings.Cut(others, ",")
		err := checkHTTPS(answerOf("a abc member=1").Greeting, []answer{answerOf(b), answerOf(c)})
		if (err == nil) != serves {
			t.Errorf("%s: got %v", others, err)
		}
	}
}

func TestParse(t *testing.T) {
	const others = " http://b/d http://c/d"
	for urls, want := range map[string]string{
		"http://A10:7000/y/ http://a10:7000/x" + others: "[{b 9000 [/d]} {c 9000 [/d]} {a10 7000 [/x /y]}]",
		others:                      "at least 3 machines",
		"/disk" + others:            "not the URL of a disk",
		"http://a" + others:         "not the URL of a disk",
		"http://a/d{1..4}" + others: "three dots",
		"http://b/d" + others:       "named twice",
		"http://b:9001/e" + others:  "two ports",
		"http://a:65000/d" + others: "port of S3",
	} {
		topology, err := Parse(strings.Fields(urls), "9000")
		if got := fmt.Sprint(topology, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", urls, got, want)
		}
	}
}

func TestOnlyTheMachineThatOthersReachKeepsItsName(t *testing.T) {
	own := Greeting{Host: "a", Process: "this", Topology: topologyOf("abc")}
	for reached, want := range map[[2]string]string{
		{"this", ""}:      "<nil>",
		{"", ""}:          "b does not reach this machine at a:9861",
		{"this", "other"}: "b reaches this machine as a, but c reaches another",
		{"", "other"}:     ErrNameTaken.Error(),
	} {
		err := checkName(own, []witness{{"b", reached[0]}, {"c", reached[1]}})
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %s", reached, err, want)
		}
	}
}
