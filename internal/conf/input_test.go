package conf

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/mini-ozone/mini-ozone/internal/testenv"
)

func loadSite(t *testing.T, content []byte) (*Config, error) {
	t.Helper()
	path := filepath.Join(t.TempDir(), SiteFile)
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(Options{File: path})
}

func TestSiteFileIsTheSameHoweverItIsSaved(t *testing.T) {
	const site = `<?xml version="1.0" encoding="UTF-8"?>
<configuration>
  <property><name>mini.backup.password</name><value>
    café &amp; more
  </value></property>
</configuration>`
	files := testenv.AsSaved(t, site)
	files["Latin-1"] = []byte(strings.NewReplacer("UTF-8", "ISO-8859-1", "é", "\xe9").Replace(site))
	for name, content := range files {
		c, err := loadSite(t, content)
		if err != nil {
			t.Errorf("%s: got the error %v, want none", name, err)
		} else if got := c.String("mini.backup.password"); got != "café & more" {
			t.Errorf("%s: got %q", name, got)
		}
	}
	_, err := loadSite(t, []byte("<configuration>"+strings.Repeat(" ", 4<<20)+"</configuration>"))
	if !strings.Contains(fmt.Sprint(err), "limit of 4.0 MiB") {
		t.Errorf("a large file: got the error %v, want one that names the limit", err)
	}
}

func TestFinalPropertyIsNotOverridden(t *testing.T) {
	const property = `<property name="ozone.security.enabled" value="%s">%s</property>`
	for _, c := range []struct {
		final, second string
		isRefused     bool
	}{
		{"<final>true</final>", "false", true},
		{"<final>true</final>", "true", false},
		{"<final>false</final>", "false", false},
		{"", "false", false},
	} {
		_, err := loadSite(t, fmt.Appendf(nil, "<configuration>"+property+property+"</configuration>",
			"true", c.final, c.second, ""))
		if got := strings.Contains(fmt.Sprint(err), "ozone.security.enabled is final"); got != c.isRefused {
			t.Errorf("%+v: got the error %v", c, err)
		}
	}
}

func TestUnsetReferenceIsAnErrorWhereItIsUsed(t *testing.T) {
	for _, c := range []struct {
		define    string
		refusedBy []Role
		cause     string
	}{
		{"mini.s3g.root.secret.key=${env.SECRET}", []Role{RoleGateway, RoleStore}, "variable SECRET"},
		{"mini.s3g.root.secret.key=a${env.SECRET}b", []Role{RoleGateway, RoleStore}, "variable SECRET"},
		{"mini.s3g.root.secret.key=${SECRET}", []Role{RoleGateway, RoleStore}, "${...}"},
		{"mini.s3g.root.secret.key=${env.SECRET:-a b}", []Role{RoleGateway, RoleStore}, "${...}"},
		{"mini.s3g.root.secret.key=${env.SET-SECRET}", []Role{RoleGateway, RoleStore}, "variable SET-SECRET"},
		{"mini.s3g.root.secret.key=$ROOT_SECRET", []Role{RoleGateway, RoleStore}, "${...}"},
		{`mini.backup.password="quoted-password"`, []Role{RoleGateway, RoleStore}, "--old-file"},
		{"mini.s3g.openid.client.id=${env.SET", []Role{RoleGateway, RoleStore}, "${env.SET has no value"},
		{"mini.s3g.root.secret.key=x9${q}7k", nil, ""},
		{"mini.s3g.root.secret.key=${env.SECRET:-a}${env.SET}", nil, ""},
		{"mini.s3g.region=eu-${zone}", []Role{RoleGateway, RoleOM, RoleStore}, "${zone}"},
		{"ozone.om.s3.secret.key=${env.KEY}", []Role{RoleOM, RoleStore}, "variable KEY"},
		{"mini.datanode.rack=${env.RACK}", []Role{RoleDatanode, RoleStore}, "variable RACK"},
		{"ozone.om.address=${env.OM}", []Role{0, RoleOM, RoleDatanode, RoleGateway, RoleStore}, "variable OM"},
		{"hadoop.key=${env.OTHER}", nil, ""},
	} {
		var refusedBy []Role
		for _, role := range []Role{0, RoleOM, RoleDatanode, RoleGateway, RoleStore} {
			_, err := Load(Options{Defines: []string{c.define}, Environ: []string{"SET=1"}, Role: role})
			if err == nil {
				continue
			}
			refusedBy = append(refusedBy, role)
			if !strings.Contains(err.Error(), c.cause) {
				t.Errorf("%s: got the error %v, want one with %q", c.define, err, c.cause)
			}
		}
		if want := slices.Sorted(slices.Values(c.refusedBy)); !slices.Equal(refusedBy, want) {
			t.Errorf("%s: is refused by the roles %v, want %v", c.define, refusedBy, want)
		}
	}
}

func TestMisspeltFolderOfTheFileIsRefused(t *testing.T) {
	if _, err := Load(Options{Environ: []string{"OZONE_CONF_DIR=~/conf"}}); !strings.Contains(fmt.Sprint(err), "~") {
		t.Errorf("got the error %v, want one about ~", err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, SiteFile+".txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for folder, want := range map[string]int{dir: 1, dir + "/missing": 1, t.TempDir(): 0} {
		c, err := Load(Options{Environ: []string{"OZONE_CONF_DIR=" + folder}})
		if err != nil {
			t.Fatal(err)
		}
		if len(c.Warnings()) != want {
			t.Errorf("%s: got the warnings %q, want %d", folder, c.Warnings(), want)
		}
	}
}

func TestDumpShowsAValueWithoutItsQuotes(t *testing.T) {
	c, err := Load(Options{Defines: []string{`mini.backup.keep="31d"`}})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range c.Dump() {
		if s.Name == "mini.backup.keep" && s.Value != "31d" {
			t.Errorf("got %s, want 31d", s.Value)
		}
	}
}

func TestListOfNamesIsTheSameHoweverItIsTyped(t *testing.T) {
	for _, text := range []string{"a.test,b.test", "a.test b.test", `"a.test, b.test"`, `'a.test','b.test'`} {
		c, err := Load(Options{Environ: []string{envPrefix + "ozone.s3g.domain.name=" + text}})
		if err != nil {
			t.Fatal(err)
		}
		if got := c.Strings("ozone.s3g.domain.name"); !slices.Equal(got, []string{"a.test", "b.test"}) {
			t.Errorf("%s: got %q", text, got)
		}
	}
}

func TestMisspeltPrefixOfAVariableIsRefused(t *testing.T) {
	for _, prefix := range []string{"OZONE_SITE.XML_", "ozone-site.xml_", "OZONE_SITE_XML_", "OZONE-SITE_",
		"export OZONE-SITE.XML_", "\uFEFFOZONE-SITE.XML_"} {
		_, err := Load(Options{Environ: []string{prefix + "ozone.security.enabled=true"}})
		if !strings.Contains(fmt.Sprint(err), "exactly "+envPrefix) {
			t.Errorf("%q: got the error %v, want one with the right prefix", prefix, err)
		}
	}
}
