// Embeds the files in web/. Clang lists each one as a dependency, so an edit triggers a rebuild.
#include "mocra_dashboard.h"

// #embed is C23, and the package is compiled as C17.
#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char index_html[] = {
#embed "web/index.html" suffix(, 0)
};
static const unsigned char style_css[] = {
#embed "web/style.css" suffix(, 0)
};
static const unsigned char main_js[] = {
#embed "web/main.js" suffix(, 0)
};
static const unsigned char api_js[] = {
#embed "web/api.js" suffix(, 0)
};
static const unsigned char chart_js[] = {
#embed "web/chart.js" suffix(, 0)
};
static const unsigned char cluster_js[] = {
#embed "web/cluster.js" suffix(, 0)
};
static const unsigned char dom_js[] = {
#embed "web/dom.js" suffix(, 0)
};
static const unsigned char domains_js[] = {
#embed "web/domains.js" suffix(, 0)
};
static const unsigned char format_js[] = {
#embed "web/format.js" suffix(, 0)
};
static const unsigned char metrics_js[] = {
#embed "web/metrics.js" suffix(, 0)
};
static const unsigned char operations_js[] = {
#embed "web/operations.js" suffix(, 0)
};
static const unsigned char run_js[] = {
#embed "web/run.js" suffix(, 0)
};
static const unsigned char steering_js[] = {
#embed "web/steering.js" suffix(, 0)
};

static const mocra_dashboard_file files[] = {
    {"/", "text/html", index_html},
    {"/dashboard/style.css", "text/css", style_css},
    {"/dashboard/main.js", "text/javascript", main_js},
    {"/dashboard/api.js", "text/javascript", api_js},
    {"/dashboard/chart.js", "text/javascript", chart_js},
    {"/dashboard/cluster.js", "text/javascript", cluster_js},
    {"/dashboard/dom.js", "text/javascript", dom_js},
    {"/dashboard/domains.js", "text/javascript", domains_js},
    {"/dashboard/format.js", "text/javascript", format_js},
    {"/dashboard/metrics.js", "text/javascript", metrics_js},
    {"/dashboard/operations.js", "text/javascript", operations_js},
    {"/dashboard/run.js", "text/javascript", run_js},
    {"/dashboard/steering.js", "text/javascript", steering_js},
};

const mocra_dashboard_file *mocra_dashboard_file_at(size_t index) {
    return index < sizeof files / sizeof files[0] ? &files[index] : NULL;
}
