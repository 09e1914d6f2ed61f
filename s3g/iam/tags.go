package iam

import (
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strings"
)

// tags returns the tags that the request sets. They come from the Tags parameter, unless the caller presents a web
// identity token, which carries its own tags.
func (c *call) tags() []Tag {
	if hasWebToken := c.web != nil; hasWebToken {
		return c.web.tags
	}
	keys := c.listParameter("Tags", ".Key")
	values := c.listParameter("Tags", ".Value")
	tags := make([]Tag, len(keys))
	for i := range keys {
		tags[i].Key = keys[i]
		if i < len(values) {
			tags[i].Value = values[i]
		}
	}
	return tags
}

// asksForTransitiveTags reports whether a request to STS, or its identity token, names tags that later sessions of a
// chain must keep.
func (c *call) asksForTransitiveTags() bool {
	if c.web == nil {
		return len(c.listParameter("TransitiveTagKeys", "")) > 0
	}
	const name = "transitive_tag_keys"
	nested, _ := c.web.claims[tagsClaim].(map[string]any)
	return len(claimValues(nested[name])) > 0 || len(claimValues(c.web.claims[tagsClaim+"/"+name])) > 0
}

func checkTags(tags []Tag) error {
	seen := map[string]bool{}
	for _, t := range tags {
		tooLong := len(t.Key) > 128 || len(t.Value) > 256 // AWS's limits
		malformed := t.Key == "" || tooLong
		if malformed || seen[strings.ToLower(t.Key)] {
			return fail(http.StatusBadRequest, "InvalidInput",
				"Duplicate or invalid tag key %q. A key can have 128 bytes, and a value 256.", t.Key)
		}
		seen[strings.ToLower(t.Key)] = true
	}
	if len(tags) > maxTags {
		return limitExceeded("TagsPerEntity", maxTags)
	}
	return nil
}

func tagList(tags []Tag) list {
	all := list{}
	for _, t := range tags {
		all = append(all, fields{{"Key", t.Key}, {"Value", text(t.Value)}})
	}
	return all
}

// changeTags adds, replaces or removes tags of an entity, for the operations Tag… and Untag….
func (c *call) changeTags(tags *[]Tag) error {
	byKey := map[string]Tag{}
	for _, t := range *tags {
		byKey[strings.ToLower(t.Key)] = t
	}
	if strings.HasPrefix(c.Form.Get("Action"), "Untag") {
		for _, key := range c.listParameter("TagKeys", "") {
			delete(byKey, strings.ToLower(key))
		}
	} else {
		added := c.tags()
		if err := checkTags(added); err != nil {
			return err
		}
		for _, t := range added {
			byKey[strings.ToLower(t.Key)] = t
		}
	}
	*tags = slices.SortedFunc(maps.Values(byKey), func(a, b Tag) int { return cmp.Compare(a.Key, b.Key) })
	return checkTags(*tags)
}

func setTags(c *call, _ *Tx, i *Identity) error { return c.changeTags(&i.Tags) }

func listTags(c *call, i *Identity) (fields, error) {
	return c.page("Tags", tagList(i.Tags), "Key")
}

func setPolicyTags(c *call) (fields, error) {
	return nil, c.changePolicy(func(_ *Tx, p *Policy) error { return c.changeTags(&p.Tags) })
}

func listPolicyTags(c *call, p *Policy) (fields, error) {
	return c.page("Tags", tagList(p.Tags), "Key")
}

func setProviderTags(c *call, p *Provider) error { return c.changeTags(&p.Tags) }
