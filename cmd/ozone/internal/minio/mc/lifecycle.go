package mc

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/mini-ozone/mini-ozone/cmd/ozone/internal/cli"
	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// newLifecycleCommand returns "ilm rule add" and its older form "ilm add".
func (s *session) newLifecycleCommand() *cobra.Command {
	rules := func() []*cobra.Command {
		return []*cobra.Command{
			s.newRuleAddCommand(), s.newRuleListCommand(), s.newRuleRemoveCommand(), s.newRuleExportCommand(),
			s.newRuleImportCommand(),
		}
	}
	return group("ilm", "Manage lifecycle rules",
		append(rules(), group("rule", "Manage lifecycle rules", rules()...))...)
}

func (s *session) newRuleAddCommand() *cobra.Command {
	var days, noncurrent, newer int
	var prefix string
	var markers bool
	cmd := s.bucketCommand("add ALIAS/BUCKET[/FOLDER]", "Add a rule that deletes old objects or versions",
		editing(func(ctx context.Context, t target) error {
			expiresCurrent := days != 0 || markers
			expiresNoncurrent := noncurrent != 0 || newer != 0
			if !expiresCurrent && !expiresNoncurrent {
				return errors.New("expected --expire-days, --noncurrent-expire-days or --expire-delete-marker")
			}
			if t.lacksSlash() {
				isObject, err := t.isOnlyObject(ctx)
				if err != nil {
					return err
				}
				if isObject || strings.HasSuffix(t.key, "*") {
					return fmt.Errorf("the path is no folder; for all names that begin so, write %s/%s --prefix %s",
						t.alias, t.bucket, cli.ShellQuote(strings.TrimRight(t.key, "*")))
				}
				t.key += "/"
			}
			c, err := readRules(ctx, t)
			if err != nil {
				return err
			}
			rule := lifecycle.Rule{ID: fmt.Sprintf("rule-%d", len(c.Rules)+1), Status: "Enabled"}
			for slices.ContainsFunc(c.Rules, func(r lifecycle.Rule) bool { return r.ID == rule.ID }) {
				rule.ID += "a" // the number can be taken if an earlier rule was removed
			}
			rule.RuleFilter.Prefix = t.key + prefix
			rule.Expiration.Days = lifecycle.ExpirationDays(days)
			rule.Expiration.DeleteMarker = lifecycle.ExpireDeleteMarker(markers)
			rule.NoncurrentVersionExpiration.NoncurrentDays = lifecycle.ExpirationDays(noncurrent)
			rule.NoncurrentVersionExpiration.NewerNoncurrentVersions = newer
			c.Rules = append(c.Rules, rule)
			err = t.SetBucketLifecycle(ctx, t.bucket, c)
			return s.printIfOK(err, "Lifecycle configuration rule added with ID `%s` to %s.\n", rule.ID, t)
		}))
	f := cmd.Flags()
	f.Var(decimal(&days), "expire-days", "`age` at which objects are deleted, in days")
	f.Var(decimal(&days), "expiry-days", "older name of --expire-days")
	f.Var(decimal(&noncurrent), "noncurrent-expire-days", "`days` after which replaced versions are deleted")
	f.Var(decimal(&noncurrent), "noncurrentversion-expiration-days", "older name of --noncurrent-expire-days")
	f.Var(decimal(&newer), "noncurrent-expire-newer", "`number` of replaced versions to keep")
	f.BoolVar(&markers, "expire-delete-marker", false,
		"delete the delete markers of objects that have no other versions")
	f.StringVar(&prefix, "prefix", "", "`prefix` of the names that the rule is about, in the bucket or the folder")
	return cmd
}

// decimal is the value of a flag for a number. With IntVar, 030 would be octal, and delete objects too early.
func decimal(n *int) pflag.Value { return cli.Parsed(n, "int", "0", strconv.Atoi) }

// readRules returns the lifecycle rules of the bucket.
func readRules(ctx context.Context, t target) (*lifecycle.Configuration, error) {
	c, err := t.GetBucketLifecycle(ctx, t.bucket)
	if minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration" {
		return lifecycle.NewConfiguration(), nil
	}
	return c, err
}

func (s *session) newRuleExportCommand() *cobra.Command {
	return s.bucketCommand("export ALIAS/BUCKET", "Print the rules as JSON", func(ctx context.Context, t target) error {
		c, err := readRules(ctx, t)
		if err != nil {
			return err
		}
		out := json.NewEncoder(s.out)
		out.SetIndent("", " ")
		return out.Encode(c)
	})
}

func (s *session) newRuleImportCommand() *cobra.Command {
	return s.bucketCommand("import ALIAS/BUCKET", "Replace the rules by those on standard input, in JSON",
		func(ctx context.Context, t target) error {
			c, err := parseRules(s.in)
			if err != nil {
				return err
			}
			return t.SetBucketLifecycle(ctx, t.bucket, c)
		})
}

// parseRules reads lifecycle rules in JSON. It refuses what minio-go would drop, because a rule that loses a condition
// deletes more objects.
func parseRules(in io.Reader) (*lifecycle.Configuration, error) {
	c := lifecycle.NewConfiguration()
	text := &io.LimitedReader{R: usertext.NewReader(in), N: maxBucketSetting + 1}
	decoder := jsontext.NewDecoder(text) // it refuses a repeated name, and text that is not UTF-8
	err := jsonv2.UnmarshalDecode(decoder, c, jsonv2.RejectUnknownMembers(true), jsonv2.MatchCaseInsensitiveNames(true))
	_, afterRules := decoder.ReadToken()
	switch {
	case text.N == 0:
		return nil, fmt.Errorf("standard input is larger than the limit of %s", humanize.IBytes(maxBucketSetting))
	case err != nil && !errors.Is(err, io.EOF):
		return nil, fmt.Errorf("standard input does not have lifecycle rules in JSON: %w", err)
	case !errors.Is(afterRules, io.EOF):
		return nil, errors.New(`the input goes on after its first document: put all rules into one list of "Rules"`)
	case c.Empty():
		return nil, errors.New(`the input has no "Rules"; "ilm rule rm --all --force" removes all rules`)
	}
	for _, r := range c.Rules {
		if r.Status != "Enabled" && r.Status != "Disabled" {
			return nil, fmt.Errorf(`the "Status" of rule %q is %q: write "Enabled" or "Disabled"`, r.ID, r.Status)
		}
		f := r.RuleFilter
		// minio-go sends only one of these fields of a filter.
		conditions := []bool{
			!f.And.IsEmpty(), !f.Tag.IsEmpty(), f.Prefix != "", f.ObjectSizeLessThan > 0, f.ObjectSizeGreaterThan > 0,
		}
		present := 0
		for _, isSet := range conditions {
			if isSet {
				present++
			}
		}
		if present > 1 {
			return nil, fmt.Errorf(`the filter of rule %q has several conditions: put them all into "And"`, r.ID)
		}
	}
	return c, nil
}

func (s *session) newRuleListCommand() *cobra.Command {
	cmd := s.bucketCommand("ls ALIAS/BUCKET", "List the rules", func(ctx context.Context, t target) error {
		c, err := readRules(ctx, t)
		if err != nil {
			return err
		}
		var lines strings.Builder
		for _, r := range c.Rules {
			fmt.Fprintln(&lines, describeRule(r))
		}
		return s.print(document{"target": t.String(), "config": c}, "%s", lines.String())
	})
	cmd.Aliases = []string{"list"}
	return cmd
}

// describeRule returns a line that says which objects a rule is about, and when it deletes them.
// S3 has a single condition directly in the filter, and several under And, so both are read.
func describeRule(r lifecycle.Rule) string {
	f := r.RuleFilter
	old := r.NoncurrentVersionExpiration
	line := fmt.Sprintf("%s %s prefix=%q expire-days=%d noncurrent-expire-days=%d",
		r.ID, r.Status, cmp.Or(f.And.Prefix, f.Prefix, r.Prefix), r.Expiration.Days, old.NoncurrentDays)
	add := func(name string, value any) { // leaves out what the rule does not set
		if text := fmt.Sprint(value); text != "0" && text != "false" {
			line += " " + name + "=" + text
		}
	}
	for _, tag := range append(f.And.Tags, f.Tag) {
		if !tag.IsEmpty() {
			line += fmt.Sprintf(" tag=%q", tag.Key+"="+tag.Value)
		}
	}
	add("size-gt", cmp.Or(f.And.ObjectSizeGreaterThan, f.ObjectSizeGreaterThan))
	add("size-lt", cmp.Or(f.And.ObjectSizeLessThan, f.ObjectSizeLessThan))
	if !r.Expiration.IsDateNull() {
		add("expire-date", r.Expiration.Date.Format(time.DateOnly))
	}
	add("expire-delete-marker", r.Expiration.DeleteMarker)
	add("expire-all-object-versions", r.Expiration.DeleteAll)
	add("noncurrent-expire-newer", old.NewerNoncurrentVersions)
	add("abort-upload-days", r.AbortIncompleteMultipartUpload.DaysAfterInitiation)
	return line
}

func (s *session) newRuleRemoveCommand() *cobra.Command {
	var id string
	var all, force bool
	cmd := s.bucketCommand("rm ALIAS/BUCKET", "Remove rules", editing(func(ctx context.Context, t target) error {
		removesOne := id != "" && !all
		removesAll := id == "" && all
		isAllConfirmed := removesAll && force
		if !removesOne && !isAllConfirmed {
			return errors.New("expected --id, or --all with --force")
		}
		c, err := readRules(ctx, t)
		if err != nil {
			return err
		}
		before := len(c.Rules)
		c.Rules = slices.DeleteFunc(c.Rules, func(r lifecycle.Rule) bool { return all || r.ID == id })
		if len(c.Rules) == before {
			return fmt.Errorf("there is no rule %q", id)
		}
		return t.SetBucketLifecycle(ctx, t.bucket, c)
	}))
	cmd.Aliases = []string{"remove"}
	cmd.Flags().StringVar(&id, "id", "", "`id` of the rule")
	cmd.Flags().BoolVar(&all, "all", false, "remove all rules")
	cmd.Flags().BoolVar(&force, "force", false, "confirm --all")
	return cmd
}
