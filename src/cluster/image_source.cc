#include "cluster/image_source.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/text.h"
#include "host/account.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::cluster {
namespace {

using Words = std::vector<std::string>;

Words followed_by(Words words, const Words& more) {
  words.insert(words.end(), more.begin(), more.end());
  return words;
}

/// Under sudo the caller's engine comes first, because a rootless engine has images for each user.
std::vector<Words> ways_to_run(const std::string& engine) {
  const host::Account caller = host::Account::of_caller();
  if (caller.uid == ::geteuid()) return {{engine}};
  return {{"runuser", "-u", caller.name, "--", "env", "--chdir=/",
           fmt::format("XDG_RUNTIME_DIR=/run/user/{}", caller.uid), engine},
          {engine}};
}

/// The first twelve digits if `image` is an image's ID, and otherwise empty.
std::string_view short_image_id(std::string_view image) {
  constexpr size_t kDigits = 12;
  if (image.starts_with("sha256:")) image.remove_prefix(image.find(':') + 1);
  const bool is_id = image.size() >= kDigits && image.find_first_not_of("0123456789abcdef") == std::string_view::npos;
  return is_id ? image.substr(0, kDigits) : "";
}

}  // namespace

Result<ImageSource> ImageSource::of_archive(const std::string& file) {
  if (file != "-" && ::access(file.c_str(), R_OK) != 0) return linux::errno_status("read", file, errno);
  if (linux::is_directory(file)) return linux::errno_status("read", file, EISDIR);
  ImageSource source;
  source.name_ = file;
  return source;
}

Result<ImageSource> ImageSource::of_engine(const std::string& image, const Words& engines) {
  ImageSource source;
  // Without a tag, `docker save` writes all tags.
  const bool lacks_tag = image.find(':', image.rfind('/') + 1) == std::string::npos && short_image_id(image).empty();
  source.name_ = lacks_tag ? image + ":latest" : image;
  Words failures;
  for (const std::string& engine : engines) {
    if (!linux::find_program(engine)) continue;
    Status found;
    for (const Words& command : ways_to_run(engine)) {
      source.save_command_ = followed_by(command, {"save", "--", source.name_});
      found =
          linux::run_program(followed_by(command, {"image", "inspect", "--", source.name_}), {.quote_arguments = false})
              .status();
      if (found.ok()) return source;
    }
    failures.push_back(found.message());
  }
  if (!failures.empty()) return Status::not_found(join_texts(failures, "\n  "));
  return Status::not_found(engines.size() == 1 ? engines.front() + " is not installed"
                                               : fmt::format("neither {} is installed", join_texts(engines, " nor ")));
}

Result<Answer> ImageSource::load(Request request) const {
  request.arguments = {name_};
  if (save_command_.empty()) {
    const Descriptor file(name_ == "-" ? ::fcntl(STDIN_FILENO, F_DUPFD_CLOEXEC, 0)
                                       : ::open(name_.c_str(), O_RDONLY | O_CLOEXEC));
    if (!file.valid()) return linux::errno_status("read", name_, errno);
    request.input = file.get();
    return submit(request);
  }
  // An image that is saved by its ID or digest has no name in the archive.
  if (const auto id = short_image_id(name_); !id.empty())
    request.arguments.push_back(fmt::format("localhost/import:{}", id));
  if (name_.contains('@')) request.arguments.push_back(name_);
  TRY_ASSIGN(auto engine, linux::PipedChild::spawn({.arguments = save_command_}));
  request.input = engine.output.get();
  Result<Answer> images = submit(request);
  if (!engine.finish() && images.ok()) return Status::internal(join_texts(save_command_, " ") + " has failed");
  return images;
}

}  // namespace trireme::cluster
