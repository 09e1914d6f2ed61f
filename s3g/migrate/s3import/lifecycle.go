package s3import

import (
	"encoding/xml"
	"fmt"
	"strings"
)

// lifecycleRule is a rule with all of its elements, including those that only some stores have.
type lifecycleRule struct {
	ID       string `xml:"ID"`
	Elements []struct {
		XMLName xml.Name
		Content string `xml:",innerxml"`
	} `xml:",any"`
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

// usableRules returns the lifecycle configuration without the actions that this store does not apply, such as
// transitions, and describes these. The result is nil if no rule is left.
func usableRules(doc []byte) (usable []byte, unusable []string, err error) {
	var c struct {
		Rules []lifecycleRule `xml:"Rule"`
	}
	if err := xml.Unmarshal(doc, &c); err != nil {
		return nil, nil, err
	}
	var rules strings.Builder
	for _, r := range c.Rules {
		hasAction := false
		var kept strings.Builder
		for _, e := range r.Elements {
			name := e.XMLName.Local
			content := e.Content
			isAction, known := ruleElements[name]
			unsupportedOption := strings.Contains(content, "<ExpiredObjectAllVersions>true") || keepsTooMany(content)
			if !known || unsupportedOption {
				unusable = append(unusable, fmt.Sprintf("%s of the lifecycle rule %q", name, r.ID))
				continue
			}
			hasAction = hasAction || isAction
			fmt.Fprintf(&kept, "<%s>%s</%[1]s>", name, content)
		}
		if hasAction { // a rule without an action is not valid
			rules.WriteString("<Rule><ID>")
			if err := xml.EscapeText(&rules, []byte(r.ID)); err != nil {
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
