package s3import

import (
	"encoding/xml"
	"fmt"
	"slices"
	"strings"
)

// lifecycleRule is a rule with all of its elements, including those that only some stores have.
type lifecycleRule struct {
	ID       string        `xml:"ID"`
	Elements []ruleElement `xml:",any"`
}

type ruleElement struct {
	XMLName xml.Name
	Content string `xml:",innerxml"`
}

// keepOneSelector drops the empty one of Prefix and Filter, because MinIO can store both, and S3 allows only one. It
// returns false if both select something.
func (r *lifecycleRule) keepOneSelector() bool {
	prefix := slices.IndexFunc(r.Elements, func(e ruleElement) bool { return e.XMLName.Local == "Prefix" })
	filter := slices.IndexFunc(r.Elements, func(e ruleElement) bool { return e.XMLName.Local == "Filter" })
	switch {
	case prefix < 0 || filter < 0:
	case r.Elements[prefix].Content == "":
		r.Elements = slices.Delete(r.Elements, prefix, prefix+1)
	case SameSetting([]byte("<Filter>"+r.Elements[filter].Content+"</Filter>"), []byte("<Filter/>")):
		r.Elements = slices.Delete(r.Elements, filter, filter+1)
	default:
		return false
	}
	return true
}

// ruleElements are the elements of rules that this store applies. The value is true for actions.
var ruleElements = map[string]bool{
	"Prefix": false, "Filter": false, "Status": false,
	"Expiration": true, "NoncurrentVersionExpiration": true, "AbortIncompleteMultipartUpload": true,
}

// keepsTooMany reports whether an action keeps more than the 100 noncurrent versions that AWS allows. The
// destination would refuse all rules because of it.
func keepsTooMany(action string) bool {
	var a struct{ NewerNoncurrentVersions int }
	return xml.Unmarshal([]byte("<a>"+action+"</a>"), &a) == nil && a.NewerNoncurrentVersions > 100
}

// usableRules strips from a lifecycle configuration all elements that this store does not support, such as
// transitions. unusable describes them for the operator. usable is nil if no rule is left.
func usableRules(doc []byte) (usable []byte, unusable []string, err error) {
	var config struct {
		Rules []lifecycleRule `xml:"Rule"`
	}
	if err := xml.Unmarshal(doc, &config); err != nil {
		return nil, nil, err
	}
	var rules strings.Builder
	for _, rule := range config.Rules {
		if !rule.keepOneSelector() {
			unusable = append(unusable, fmt.Sprintf("lifecycle rule %q (with both Prefix and Filter)", rule.ID))
			continue
		}
		hasAction := false
		var kept strings.Builder
		for _, element := range rule.Elements {
			name := element.XMLName.Local
			content := element.Content
			isAction, known := ruleElements[name]
			// Even a known action is dropped if its raw XML has MinIO's option to expire all versions, or keeps more
			// than AWS's limit of 100 noncurrent versions.
			unsupportedOption := strings.Contains(content, "<ExpiredObjectAllVersions>true") || keepsTooMany(content)
			if !known || unsupportedOption {
				unusable = append(unusable, fmt.Sprintf("%s of the lifecycle rule %q", name, rule.ID))
				continue
			}
			hasAction = hasAction || isAction
			fmt.Fprintf(&kept, "<%s>%s</%[1]s>", name, content)
		}
		if hasAction { // a rule without an action is not valid
			rules.WriteString("<Rule><ID>")
			if err := xml.EscapeText(&rules, []byte(rule.ID)); err != nil {
				return nil, nil, err
			}
			rules.WriteString("</ID>" + kept.String() + "</Rule>")
		}
	}
	if rules.Len() == 0 {
		return nil, unusable, nil
	}
	return []byte("<LifecycleConfiguration>" + rules.String() + "</LifecycleConfiguration>"), unusable, nil
}
