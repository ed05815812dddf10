// Package theme provides the style sheet shared by all of VegaDB's web pages. It defines the light
// and dark color schemes, fonts, link styles and page header. Each page loads theme.css before its
// own style sheet.
package theme

import _ "embed"

// CSS is the contents of theme.css.
//
//go:embed theme.css
var CSS []byte
