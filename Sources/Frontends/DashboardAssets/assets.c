// List every file of static/ and templates/ here. A test compares the list with the folders.
#include "DashboardAssets.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char access_js[] = {
#embed "static/access.js"
};
static const unsigned char api_js[] = {
#embed "static/api.js"
};
static const unsigned char base_css[] = {
#embed "static/base.css"
};
static const unsigned char components_css[] = {
#embed "static/components.css"
};
static const unsigned char dom_js[] = {
#embed "static/dom.js"
};
static const unsigned char feedback_js[] = {
#embed "static/feedback.js"
};
static const unsigned char filesystems_js[] = {
#embed "static/filesystems.js"
};
static const unsigned char format_js[] = {
#embed "static/format.js"
};
static const unsigned char icons_svg[] = {
#embed "static/icons.svg"
};
static const unsigned char layout_js[] = {
#embed "static/layout.js"
};
static const unsigned char live_js[] = {
#embed "static/live.js"
};
static const unsigned char login_js[] = {
#embed "static/login.js"
};
static const unsigned char logo_svg[] = {
#embed "static/logo.svg"
};
static const unsigned char theme_js[] = {
#embed "static/theme.js"
};
static const unsigned char apps_mustache[] = {
#embed "templates/apps.mustache"
};
static const unsigned char compare_mustache[] = {
#embed "templates/compare.mustache"
};
static const unsigned char filesystem_mustache[] = {
#embed "templates/filesystem.mustache"
};
static const unsigned char layout_mustache[] = {
#embed "templates/layout.mustache"
};
static const unsigned char login_mustache[] = {
#embed "templates/login.mustache"
};
static const unsigned char overview_mustache[] = {
#embed "templates/overview.mustache"
};
static const unsigned char storage_mustache[] = {
#embed "templates/storage.mustache"
};

#define ASSET(path, array) {path, array, sizeof array}

static const atoll_asset assets[] = {
    ASSET("static/access.js", access_js),
    ASSET("static/api.js", api_js),
    ASSET("static/base.css", base_css),
    ASSET("static/components.css", components_css),
    ASSET("static/dom.js", dom_js),
    ASSET("static/feedback.js", feedback_js),
    ASSET("static/filesystems.js", filesystems_js),
    ASSET("static/format.js", format_js),
    ASSET("static/icons.svg", icons_svg),
    ASSET("static/layout.js", layout_js),
    ASSET("static/live.js", live_js),
    ASSET("static/login.js", login_js),
    ASSET("static/logo.svg", logo_svg),
    ASSET("static/theme.js", theme_js),
    ASSET("templates/apps.mustache", apps_mustache),
    ASSET("templates/compare.mustache", compare_mustache),
    ASSET("templates/filesystem.mustache", filesystem_mustache),
    ASSET("templates/layout.mustache", layout_mustache),
    ASSET("templates/login.mustache", login_mustache),
    ASSET("templates/overview.mustache", overview_mustache),
    ASSET("templates/storage.mustache", storage_mustache),
};

const atoll_asset *atoll_dashboard_asset(size_t index) {
    return index < sizeof assets / sizeof assets[0] ? &assets[index] : NULL;
}
