package conf

import "reflect"

// Fill sets the fields of a struct that have a tag with the name of a key, such as
// `conf:"ozone.om.node.id"`. It includes nested structs. settings is a pointer to the struct.
func (c *Config) Fill(settings any) { c.fill(reflect.ValueOf(settings).Elem()) }

// fill sets each field of the struct v that has a tag conf:"KEY" to the value of that key, also in nested structs.
func (c *Config) fill(v reflect.Value) {
	for field, value := range v.Fields() {
		if key := field.Tag.Get("conf"); key != "" {
			configured := c.get(key, mustFind(key).Kind)
			value.Set(reflect.ValueOf(configured).Convert(field.Type))
		} else if field.Type.Kind() == reflect.Struct {
			c.fill(value)
		}
	}
}

// WithDefaults returns settings with the default of each key in the fields that Fill sets.
func WithDefaults[T any](settings T) T {
	Default().Fill(&settings)
	return settings
}
