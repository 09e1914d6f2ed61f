package conf

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// ParseSize parses a number of bytes, such as "4MB", "4 mb", "4m", "4MiB", "1.5GB" or "4096".
// Units are powers of 1024. Negative sizes and sizes of 8 EB or more are errors.
func ParseSize(text string) (int64, error) {
	number, unit := splitUnit(text)
	unit = strings.TrimSuffix(strings.TrimSuffix(strings.ToLower(unit), "b"), "i") // MiB, MB and M all become m
	power := slices.Index([]string{"", "k", "m", "g", "t", "p", "e"}, unit)
	if power < 0 || number == "" {
		return 0, errors.New("want a size such as 4096, 512KB, 4MB or 5GB")
	}
	shift := 10 * power // 1024 is 1<<10
	// Whole numbers are tried first, because float64 would round large ones.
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
	f *= float64(int64(1) << shift)
	if f >= math.MaxInt64 {
		return 0, errors.New("size is too large")
	}
	return int64(f), nil
}

// ParseDuration parses a duration, such as "500ms", "30s", "1h30m", "7d", "1d12h" or "2 hours". Negative durations
// are errors. So are numbers without a unit, except 0, because in Ozone their unit depends on the key.
func ParseDuration(text string) (time.Duration, error) {
	if text = strings.TrimSpace(text); text == "0" {
		return 0, nil
	}
	var total time.Duration
	for {
		// Each round consumes a number and its unit: "1h30m" gives "1" and "h", and leaves "30m".
		number, afterNumber := splitUnit(text)
		text = strings.TrimLeftFunc(afterNumber, unicode.IsLetter)
		unitName := strings.TrimSuffix(afterNumber, text)
		unit := durationUnit(unitName)
		count, err := strconv.ParseFloat(number, 64)
		if err != nil || unit == 0 {
			return 0, errors.New("use a duration such as 30s, 5m, 24h or 7d")
		}
		part := math.Round(count * float64(unit))
		if part >= float64(math.MaxInt64-total) {
			return 0, errors.New("the duration is too long")
		}
		total += time.Duration(part)
		if text == "" {
			return total, nil
		}
	}
}

// durationUnit returns the length of a unit of time, or 0 if the name is unknown.
func durationUnit(name string) time.Duration {
	switch name {
	case "ns":
		return time.Nanosecond
	case "us", "µs", "μs": // the micro sign, and the Greek letter
		return time.Microsecond
	case "ms":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return 24 * time.Hour
	case "w", "week", "weeks":
		return 7 * 24 * time.Hour
	case "y", "year", "years": // as in MinIO's client
		return 365 * 24 * time.Hour
	}
	return 0
}

// splitUnit splits "4 MB" into "4" and "MB". number is empty if text does not start with a digit.
func splitUnit(text string) (number, unit string) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, ".") {
		return "", text
	}
	rest := strings.TrimLeft(text, "0123456789.")
	return strings.TrimSuffix(text, rest), strings.TrimSpace(rest)
}
