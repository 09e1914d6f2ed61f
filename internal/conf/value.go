package conf

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/mini-ozone/mini-ozone/internal/usertext"
)

// Kind is the type of a key's value.
type Kind string

// The kinds of values.
const (
	KindString   Kind = "string"
	KindAddress  Kind = "address"  // host:port, or a host, which gets the port of the default
	KindList     Kind = "list"     // comma-separated
	KindBool     Kind = "bool"     // true or false, or on or off
	KindInt      Kind = "int"      // whole number
	KindFloat    Kind = "float"    // number
	KindSize     Kind = "size"     // bytes: 4MB, 5GB, 1048576
	KindDuration Kind = "duration" // 500ms, 30s, 5m, 24h, 7d
)

// parse converts text to the Go type of k's kind and checks that the value is allowed.
func (k Key) parse(text string) (any, error) {
	text = usertext.Trim(text)
	if !k.IsPassword { // for a password, quotes may be part of it, so CheckReferences refuses them
		text = usertext.Unquote(text)
	}
	if k.HasWords {
		text = strings.Join(strings.Fields(text), ",")
	}
	v, err := k.Kind.parse(text, k.Default)
	if err != nil {
		return nil, err
	}
	if len(k.OneOf) > 0 && !slices.Contains(k.OneOf, text) {
		return nil, errors.New("want one of " + strings.Join(k.OneOf, ", "))
	}
	low, high := k.bounds()
	if low != "" && k.Kind.compare(v, low) < 0 {
		return nil, errors.New("the smallest allowed value is " + low)
	}
	if high != "" && k.Kind.compare(v, high) > 0 {
		return nil, errors.New("the largest allowed value is " + high)
	}
	return v, nil
}

// bounds returns the smallest and the largest allowed value of a key; "" means no limit. If the table
// has none, a duration is at least 1 ms and at most a century, and a size at least 1 byte and at most 1 EB.
func (k Key) bounds() (low, high string) {
	switch k.Kind {
	case KindDuration:
		return cmp.Or(k.Min, "1ms"), cmp.Or(k.Max, "36500d")
	case KindSize:
		return cmp.Or(k.Min, "1"), cmp.Or(k.Max, "1EB")
	}
	return k.Min, k.Max
}

// compare returns -1, 0 or 1 as the parsed value v is below, at or above bound, a limit from the table of keys. For
// kinds that are not numbers, it returns 0.
func (kind Kind) compare(v any, bound string) int {
	b, err := kind.parse(bound, "")
	if err != nil {
		panic("conf: bound " + bound + " of the table: " + err.Error())
	}
	switch v := v.(type) {
	case int:
		return cmp.Compare(v, b.(int))
	case int64:
		return cmp.Compare(v, b.(int64))
	case float64:
		return cmp.Compare(v, b.(float64))
	case time.Duration:
		return cmp.Compare(v, b.(time.Duration))
	}
	return 0
}

// parse converts text to the Go type of the kind. An address without a port gets the port of fallback.
func (kind Kind) parse(text, fallback string) (any, error) {
	switch kind {
	case KindAddress:
		return parseAddress(text, fallback)
	case KindList:
		return ParseList(text), nil
	case KindBool:
		return usertext.ParseBool(text)
	case KindInt:
		n, err := strconv.Atoi(text)
		if err != nil {
			return nil, errors.New("want a whole number")
		}
		return n, nil
	case KindFloat:
		f, err := strconv.ParseFloat(text, 64)
		isFinite := !math.IsNaN(f) && !math.IsInf(f, 0)
		if err != nil || !isFinite {
			return nil, errors.New("want a number")
		}
		return f, nil
	case KindSize:
		return ParseSize(text)
	case KindDuration:
		return ParseDuration(text)
	default:
		return text, nil
	}
}

// ParseList splits a comma-separated list and drops blanks, quotes and empty entries.
func ParseList(text string) []string {
	var list []string
	for s := range strings.SplitSeq(text, ",") {
		if s = usertext.Unquote(strings.TrimSpace(s)); s != "" {
			list = append(list, s)
		}
	}
	return list
}

// parseAddress parses an address. If it has no port, it gets the port of fallback.
func parseAddress(text, fallback string) (string, error) {
	if text == "" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(text)
	if err != nil {
		// The text may be a host alone, such as om1 or [::1].
		_, port, _ = net.SplitHostPort(fallback)
		host = text
		if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
			host = text[1 : len(text)-1]
		}
		strayColon := strings.Contains(host, ":") && net.ParseIP(host) == nil // only IPv6 addresses have colons
		malformed := strayColon || strings.ContainsAny(host, "[]")
		if port == "" || malformed {
			return "", errors.New("want host:port")
		}
	}
	if strings.ContainsAny(host, " /\t\r\n,") {
		return "", fmt.Errorf("%q is not a host name", host)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return "", fmt.Errorf("%q is not a port", port)
	}
	return net.JoinHostPort(host, strconv.FormatUint(n, 10)), nil
}
