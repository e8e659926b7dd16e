// The only file that uses toml++ (3.3, Debian), a header-only library. Exceptions are disabled, so its parser
// returns errors instead.
#define TOML_EXCEPTIONS 0
#include "mocra_toml.h"

#include <algorithm>
#include <deque>
#include <new>
#include <sstream>
#include <string>
#include <toml++/toml.h>
#include <vector>

namespace {

struct document : mocra_toml_document {
    std::vector<mocra_toml_node> list;
    // A deque keeps its elements at stable addresses.
    std::deque<std::string> texts;
    std::string problem;
};

const std::string &keep(document &to, std::string text) { return to.texts.emplace_back(std::move(text)); }

void set_text(mocra_toml_node &node, const std::string &text) {
    node.text = text.data();
    node.text_bytes = text.size();
}

template <typename Value> std::string written(const Value &value) {
    std::ostringstream out;
    out << value;
    return out.str();
}

size_t add(document &to, const toml::node &value);

// Links the children of `parent` in file order, because toml++ sorts a table by key.
struct child {
    const toml::node *value;
    std::string_view key;
    toml::source_position at;
};

void add_children(document &to, size_t parent, std::vector<child> children) {
    std::sort(children.begin(), children.end(), [](const child &left, const child &right) {
        return left.at < right.at;
    });
    size_t before = 0;
    for (const child &one : children) {
        size_t place = add(to, *one.value);
        const std::string &key = keep(to, std::string(one.key));
        to.list[place].key = key.data();
        to.list[place].key_bytes = key.size();
        (before == 0 ? to.list[parent].first : to.list[before].next) = place;
        before = place;
    }
}

void fill(document &to, mocra_toml_node &node, const toml::node &value) {
    switch (value.type()) {
    case toml::node_type::string:
        node.kind = MOCRA_TOML_STRING;
        set_text(node, keep(to, value.as_string()->get()));
        break;
    case toml::node_type::integer:
        node.kind = MOCRA_TOML_INTEGER;
        node.integer = value.as_integer()->get();
        break;
    case toml::node_type::floating_point:
        node.kind = MOCRA_TOML_FLOAT;
        node.number = value.as_floating_point()->get();
        break;
    case toml::node_type::boolean:
        node.kind = MOCRA_TOML_BOOLEAN;
        node.boolean = value.as_boolean()->get();
        break;
    case toml::node_type::date:
        node.kind = MOCRA_TOML_TIME;
        set_text(node, keep(to, written(value.as_date()->get())));
        break;
    case toml::node_type::time:
        node.kind = MOCRA_TOML_TIME;
        set_text(node, keep(to, written(value.as_time()->get())));
        break;
    case toml::node_type::date_time:
        node.kind = MOCRA_TOML_TIME;
        set_text(node, keep(to, written(value.as_date_time()->get())));
        break;
    case toml::node_type::array: node.kind = MOCRA_TOML_ARRAY; break;
    case toml::node_type::table:
    case toml::node_type::none: node.kind = MOCRA_TOML_TABLE; break;
    }
}

// The depth is bounded by the parser (256 levels).
size_t add(document &to, const toml::node &value) {
    mocra_toml_node node{};
    node.line = value.source().begin.line;
    node.column = value.source().begin.column;
    fill(to, node, value);
    size_t place = to.list.size();
    to.list.push_back(node);
    std::vector<child> children;
    if (const toml::table *table = value.as_table()) {
        for (auto &&[key, within] : *table)
            children.push_back({&within, key.str(), key.source().begin});
    } else if (const toml::array *array = value.as_array()) {
        for (const toml::node &within : *array) children.push_back({&within, {}, within.source().begin});
    }
    add_children(to, place, std::move(children));
    return place;
}

void read(document &to, std::string_view text) {
    toml::parse_result result = toml::parse(text);
    if (result.failed()) {
        to.problem = result.error().description();
        to.line = result.error().source().begin.line;
        to.column = result.error().source().begin.column;
        return;
    }
    add(to, result.table());
    to.nodes = to.list.data();
    to.count = to.list.size();
}

} // namespace

const mocra_toml_document *mocra_toml_read(const char *text, size_t bytes) {
    try {
        auto made = new document();
        static_cast<mocra_toml_document &>(*made) = {};
        read(*made, std::string_view(text, bytes));
        made->error = made->problem.c_str();
        return made;
    } catch (const std::bad_alloc &) {
        return nullptr;
    }
}

void mocra_toml_free(const mocra_toml_document *from) { delete static_cast<const document *>(from); }
