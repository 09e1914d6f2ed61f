package mc

import (
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/ozonetest"
)

// withLockedBucket returns a client of a new store, in which my/bucket has object lock and versions.
func withLockedBucket(t *testing.T) client {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb --with-lock my/bucket")
	return c
}

func TestRulesAreShownAndKept(t *testing.T) {
	c := withLockedBucket(t)
	const rules = `{"Rules":[{"ID":"a","Status":"Enabled","Expiration":{"Days":3},
		"Filter":{"And":{"Prefix":"in/","Tags":[{"Key":"k","Value":"v"}],"ObjectSizeGreaterThan":5}}}]}`
	if _, errs, code := c.run(rules, "ilm import my/bucket"); code != 0 {
		t.Fatal(errs)
	}
	before := c.must("ilm export my/bucket")
	c.must("ilm add --expire-days 1 --prefix old/ my/bucket/logs/")
	c.contains("ilm ls my/bucket", `prefix="in/"`, `tag="k=v" size-gt=5`, `prefix="logs/old/"`)
	c.must("ilm rm --id rule-2 my/bucket")
	c.fails("ilm rm --id A my/bucket", "no rule")
	c.fails("ilm rm --id a --all my/bucket", "expected --id")
	const rule = `{"Rules":[{"ID":"a","Status":"Enabled","Expiration":{"Days":3},"Filter":`
	for _, input := range []string{
		"{}", rule + `{"Prefx":"in/"}}]}`, rule + `{"Prefix":"in/","Tag":{"Key":"k","Value":"v"}}}]}`,
	} {
		if _, _, code := c.run(input, "ilm import my/bucket"); code == 0 {
			t.Errorf("%s was accepted", input)
		}
	}
	if _, errs, code := c.run(c.must("ilm export my/bucket"), "ilm import my/bucket"); code != 0 {
		t.Error(errs)
	}
	if after := c.must("ilm export my/bucket"); after != before {
		t.Errorf("the rules are %s, want %s", after, before)
	}
}

func TestAnswersAboutObjects(t *testing.T) {
	c := withLockedBucket(t)
	c.fails("retention set --default -r governance 1d my/bucket", "whole bucket")
	c.fails("retention set --default governance 1d my/bucket/in/", "whole bucket")

	c.put("my/bucket/in/a", "a")
	for flags, want := range map[string]bool{"--ignore in/*": false, "--regex bucket": false, "--path in/*": true} {
		if out := c.must("find my/bucket " + flags); (out != "") != want {
			t.Errorf("find %s: %q", flags, out)
		}
	}
	if out := c.must("find my/bucket --ignore */in/*") + c.must("find my/bucket/ --ignore in/*"); out != "" {
		t.Errorf("not ignored: %s", out)
	}
	c.fails("find my/bucket --exec '{}'", "not supported")
	c.fails("find my/bucket --exec {url}", "not supported")

	c.fails("legalhold set -r my/bucket/typo/", "no objects")
	c.must("legalhold set my/bucket/in/a")
	c.contains("stat my/bucket/in/a", "Legal-Hold: ON")
	c.must("rm my/bucket/in/a")
	c.contains("du --versions my/bucket", "\t1 object\t")
}

func TestSettingsOfABucketRefuseAKey(t *testing.T) {
	c := newClient(t)
	c.vars["MC_HOST_my"] = strings.Replace(ozonetest.Start(t).Endpoint(), "http://", "http://user:password@", 1)
	c.must("mb my/bucket")
	for _, verb := range []string{
		"version suspend", "quota clear", "event rm --force", "encrypt set sse-s3", "encrypt clear", "cors remove",
		"ilm rm --all --force", "ilm import", "anonymous set-json " + c.write(t.TempDir(), "policy", "{}"),
	} {
		c.fails(verb+" my/bucket/logs", "whole bucket")
	}
	c.must("version enable my/bucket/")
}
