package conf

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// ParseSize parses a number of bytes, such as "4MB", "4 mb", "4m", "4MiB", "1.5GB" or "4096".
// Units are powers of 1024. Negative sizes and sizes of 8 EB or more are errors.
func ParseSize(text string) (int64, error) {
	number, unit := splitUnit(text)
	unit = strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(unit), "b"), "i")
	power := slices.Index([]string{"", "k", "m", "g", "t", "p", "e"}, unit)
	if power < 0 || number == "" {
		return 0, errors.New("want a size such as 4096, 512KB, 4MB or 5GB")
	}
	shift := 10 * power
	if n, err := strconv.ParseInt(number, 10, 64); err == nil {
		if n > math.MaxInt64>>shift {
			return 0, errors.New("size is too large")
		}
		return n << shift, nil
	}
	f, err := strconv.ParseFloat(number, 64)
	if err != nil {
		return 0, errors.New("want a size such as 4096, 512KB, 4MB or 5GB")
	}
	if f *= float64(int64(1) << shift); f >= math.MaxInt64 {
		return 0, errors.New("size is too large")
	}
	return int64(f), nil
}

// ParseDuration parses a duration, such as "500ms", "30s", "5m", "24h", "7d" or "1h30m". Negative
// durations are errors. So are numbers without a unit, except 0, because in Ozone their unit depends
// on the key.
func ParseDuration(text string) (time.Duration, error) {
	bad := errors.New("want a time such as 500ms, 30s, 5m, 24h or 7d")
	number, unit := splitUnit(text)
	if number == "" {
		return 0, bad
	}
	if unit == "d" {
		f, err := strconv.ParseFloat(number, 64)
		if err != nil {
			return 0, bad
		}
		if f *= float64(24 * time.Hour); f >= math.MaxInt64 {
			return 0, errors.New("time is too long")
		}
		return time.Duration(f), nil
	}
	d, err := time.ParseDuration(number + unit)
	if err != nil || d < 0 {
		return 0, bad
	}
	return d, nil
}

// splitUnit splits "4 MB" into "4" and "MB". number is empty if text does not start with a digit.
func splitUnit(text string) (number, unit string) {
	text = strings.TrimSpace(text)
	i := 0
	for i < len(text) && ((text[i] >= '0' && text[i] <= '9') || (text[i] == '.' && i > 0)) {
		i++
	}
	return text[:i], strings.TrimSpace(text[i:])
}
